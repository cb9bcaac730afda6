package system_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// newServerLog is newFollowed in a directory that another user can enter, and whose path is short enough for a socket.
func newServerLog(t *testing.T, log string) *followed {
	dir, err := os.MkdirTemp("", "server")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	f := &followed{archiveNetwork: startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond), program: "lp2pnode", dir: dir}
	f.log = filepath.Join(dir, "logs", log)
	f.receipt = filepath.Join(dir, "app.jsonl")
	f.sh("chmod 755 . && mkdir logs")
	return f
}

func (f *followed) writeFile(name, text string) {
	if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

// unpackedLogs returns the text of the logs that a shell command lists.
func (f *followed) unpackedLogs(list string) string {
	cmd := exec.Command("sh", "-c", "gzip -cdf $("+list+") </dev/null")
	cmd.Dir = filepath.Join(f.dir, "logs")
	text, _ := cmd.Output() // The callers wait for the right text.
	return string(text)
}

// awaitLogs waits until the logs have a text, and all their lines have receipts. It returns these lines.
func (f *followed) awaitLogs(list, text string) (all string) {
	f.t.Helper()
	nodetest.Await(f.t, "the receipts of all lines up to "+text, func() bool {
		var recorded []byte
		for _, path := range append(f.dated(), f.receipt) {
			lines, _, _ := linesIn(path)
			if provedLines(path) != uint64(strings.Count(string(lines), "\n")) {
				return false
			}
			recorded = append(recorded, lines...)
		}
		all = f.unpackedLogs(list)
		return strings.Contains(all, text) && string(recorded) == all
	})
	return all
}

// requireAudit checks that the logs have each numbered message once, and that the audit counts all their lines.
func (f *followed) requireAudit(all string, messages, logs int) {
	f.t.Helper()
	for i := 1; i <= messages; i++ {
		if n := strings.Count(all, fmt.Sprintf(" message %d.\n", i)); n != 1 {
			f.t.Errorf("message %d is recorded %d times", i, n)
		}
	}
	summary := fmt.Sprintf("%d lines in logs 1 to %d", strings.Count(all, "\n"), logs)
	f.expect(f.series("--json", "--subject", "app-log", "--complete"), 0, `"code": "valid"`, summary)
	f.t.Log("VALID with", summary)
}

// postgres is a private cluster that listens only on a Unix socket.
type postgres struct {
	*followed
	bin, data string
	owner     *syscall.Credential // nil unless the test runs as root, which PostgreSQL refuses
	stop      func()
}

func newPostgres(t *testing.T) *postgres {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.Skip("NOT TESTED: it needs the package postgresql")
	}
	p := &postgres{followed: newServerLog(t, "postgresql-*.log"), bin: filepath.Dir(found[len(found)-1])}
	p.data = filepath.Join(p.dir, "data")
	p.sh("mkdir -m 700 data")
	if os.Getuid() == 0 {
		nobody, err := user.Lookup("nobody")
		if err != nil {
			t.Fatal(err)
		}
		uid, _ := strconv.ParseUint(nobody.Uid, 10, 32) // They are numbers on Linux.
		gid, _ := strconv.ParseUint(nobody.Gid, 10, 32)
		p.owner = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
		p.sh("chown nobody data")
	}
	p.expect(p.server("initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=test"), 0)
	p.followLogRecipe()
	return p
}

// environment keeps the programs away from any server that the user's variables name.
func (p *postgres) environment() []string {
	return []string{"PATH=" + p.bin + ":" + os.Getenv("PATH"), "PGHOST=" + p.data, "PGUSER=test", "PGDATABASE=postgres"}
}

func (p *postgres) server(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, program), append(args, "-D", p.data)...)
	cmd.Dir = p.dir
	cmd.Env = p.environment()
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.owner}
	return cmd
}

func (p *postgres) run() {
	cmd := p.server("postgres", "-F", "-h", "", "-k", p.data, "--log_rotation_age=0")
	cmd.Stderr = p.t.Output()
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.stop = func() { _, _ = cmd.Process.Signal(syscall.SIGINT), cmd.Wait() }
	p.t.Cleanup(p.stop)
	nodetest.Await(p.t, "PostgreSQL", func() bool { return strings.Contains(textOf(filepath.Join(p.data, "postmaster.pid")), "\nready") })
}

func (p *postgres) psql(args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.bin, "psql"), append(args, "-XAtq", "-v", "ON_ERROR_STOP=1")...)
	cmd.Env = p.environment()
	return cmd
}

func (p *postgres) query(sql string) string {
	p.t.Helper()
	out, err := p.psql("-c", sql).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", sql, err, out)
	}
	return strings.TrimSpace(string(out))
}

// rotateLog returns the file that has ended. The next one has another name only in the next second.
func (p *postgres) rotateLog() (ended string) {
	const current = "select pg_current_logfile()"
	ended = p.query(current)
	nodetest.Await(p.t, "the next log", func() bool {
		if now := p.query(current); now != ended && now != "" {
			return true
		}
		p.query("select pg_rotate_logfile()")
		return false
	})
	return ended
}

func TestPostgreSQLIsRecorded(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Run("its log", func(t *testing.T) {
		t.Parallel()
		const list = "ls"
		p := newPostgres(t)
		messages := 0
		logSome := func() (last string) {
			for range 3 {
				messages++
				p.query(fmt.Sprintf("do $$ begin raise log 'message %%.', %d; end $$", messages))
			}
			last = fmt.Sprintf("message %d.", messages)
			nodetest.Await(t, last, func() bool { return strings.Contains(p.unpackedLogs(list), last) })
			return last
		}
		p.run()
		kill := p.start()
		p.awaitLogs(list, logSome())
		p.rotateLog()
		p.awaitLogs(list, logSome())

		logSome()
		kill()
		logSome()
		begun := p.rotateLog()
		logSome()
		unseen := p.rotateLog()
		logSome()
		p.sh("gzip " + begun + " " + unseen)
		p.start()
		p.awaitLogs(list, logSome())

		p.sh("gzip " + p.rotateLog())
		p.awaitLogs(list, logSome())
		p.stop()
		all := p.awaitLogs(list, "database system is shut down")
		p.sh("find logs -empty -delete") // A rotation that was asked for twice leaves an empty file.
		files, _ := os.ReadDir(filepath.Dir(p.log))
		p.requireAudit(all, messages, len(files))
		p.sh("rm " + unseen + ".gz")
		p.expect(p.series("--json"), 1, `"code": "log_missing"`)
	})
	t.Run("an audit table", func(t *testing.T) {
		t.Parallel()
		newPostgres(t).followAuditRecipe()
	})
}

// followAuditRecipe runs the statements and the command of the manual, with a row that commits after a later one.
func (p *postgres) followAuditRecipe() {
	page := textOf("../../docs/logs.md")
	statements := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(page, -1)
	command := regexp.MustCompile("(?m)^psql .*$").FindString(page)
	if len(statements) != 2 || command == "" {
		p.t.Fatal("docs/logs.md lacks the recipe for an audit table")
	}
	log, receipt := filepath.Join(p.dir, "audit.log"), filepath.Join(p.dir, "audit.jsonl")
	record := func(status int) {
		p.t.Helper()
		cmd := exec.Command("sh", "-c", command+" --data-dir "+p.home+" --api "+p.nodes[0].host())
		cmd.Dir = p.dir
		cmd.Env = append(p.environment(), "HOME="+p.dir)
		p.expect(cmd, status)
	}
	wantRecorded := func(events string) {
		p.t.Helper()
		record(0)
		lines, _, _ := linesIn(receipt)
		if got := regexp.MustCompile(`first|late|early|last`).FindAllString(string(lines), -1); strings.Join(got, " ") != events {
			p.t.Fatalf("want the events %q, got\n%s", events, lines)
		}
	}
	p.run()
	p.query("create table audit (id bigserial primary key, at timestamptz default now(), event text)")
	p.query("insert into audit (event) values ('first')")
	p.query(statements[0][1])
	p.writeFile("audit.sql", statements[1][1])

	session := p.psql()
	in, err := session.StdinPipe()
	if err != nil {
		p.t.Fatal(err)
	}
	startKillable(p.t, session)
	fmt.Fprintln(in, "begin; insert into audit (event) values ('late');")
	nodetest.Await(p.t, "the open transaction", func() bool {
		return p.query("select count(*) from pg_stat_activity where state = 'idle in transaction' and backend_xid is not null") == "1"
	})
	p.query("insert into audit (event) values ('early')")
	wantRecorded("first")
	fmt.Fprintln(in, "commit;")
	nodetest.Await(p.t, "the commit", func() bool { return p.query("select count(*) from audit") == "3" })
	p.query("insert into audit (event) values ('last')")
	wantRecorded("first late early last")
	p.expect(p.verify(receipt, log), 0, "VALID", "4 lines")

	p.query("update audit set event = 'changed' where event = 'late'")
	record(2)
	p.expect(p.verify(receipt, log), 1, "NOT VALID", "line 2 of")
}

// rsyslogSettings and syslogRotation are like Debian's, but keep to the directory of the test.
const (
	rsyslogSettings = `global(workDirectory="%[1]s")
module(load="imuxsock" SysSock.Use="off")
input(type="imuxsock" Socket="%[1]s/socket")
*.* action(type="omfile" file="%[1]s/logs/syslog")
`
	syslogRotation = `%[1]s/logs/syslog {
	rotate 9
	missingok
	notifempty
	compress
	delaycompress
	create
	postrotate
		kill -HUP %[2]d
	endscript
}
`
)

func TestRsyslogWithLogrotateIsRecorded(t *testing.T) {
	tier.Need(t, tier.Long)
	for _, program := range []string{"/usr/sbin/rsyslogd", "/usr/sbin/logrotate"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("NOT TESTED: it needs the packages rsyslog and logrotate")
		}
	}
	t.Parallel()
	const list = "ls -r"
	f := newServerLog(t, "syslog")
	f.writeFile("rsyslog.conf", fmt.Sprintf(rsyslogSettings, f.dir))
	rsyslog := exec.Command("/usr/sbin/rsyslogd", "-n", "-iNONE", "-f", filepath.Join(f.dir, "rsyslog.conf"))
	rsyslog.Stderr = t.Output()
	startKillable(t, rsyslog)
	f.writeFile("logrotate.conf", fmt.Sprintf(syslogRotation, f.dir, rsyslog.Process.Pid))
	var socket net.Conn
	nodetest.Await(t, "the socket of rsyslog", func() bool {
		var err error
		socket, err = net.Dial("unixgram", filepath.Join(f.dir, "socket"))
		return err == nil
	})
	defer socket.Close()

	messages := 0
	logSome := func() (last string) {
		for range 5 {
			messages++
			last = fmt.Sprintf("message %d.", messages)
			if _, err := fmt.Fprint(socket, "<14>test: ", last); err != nil {
				t.Fatal(err)
			}
		}
		nodetest.Await(t, last, func() bool { return strings.Contains(f.unpackedLogs(list), last) })
		return last
	}
	rotate := func() {
		f.sh("/usr/sbin/logrotate --force --state logrotate.state logrotate.conf")
		nodetest.Await(t, "a line in the new log", func() bool {
			logSome()
			return textOf(f.log) != ""
		})
	}
	kill := f.start()
	f.awaitLogs(list, logSome())
	rotate()
	f.awaitLogs(list, logSome())

	logSome()
	kill()
	for range 3 { // The last two compress the log that was begun, and one that the follower has never seen.
		rotate()
	}
	f.start()
	f.awaitLogs(list, logSome())
	rotate()
	all := f.awaitLogs(list, logSome())
	f.requireAudit(all, messages, 6)
	f.sh("rm logs/syslog.3.gz")
	f.expect(f.series("--json"), 1, `"code": "log_missing"`)
}
