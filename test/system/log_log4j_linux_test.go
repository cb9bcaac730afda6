package system_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const log4jJars = "/usr/share/java/log4j-api.jar:/usr/share/java/log4j-core.jar"

// log4jProgram logs each line of its input, and then prints it.
const log4jProgram = `public class Program {
	public static void main(String[] args) throws Exception {
		var log = org.apache.logging.log4j.LogManager.getLogger();
		var in = new java.io.BufferedReader(new java.io.InputStreamReader(System.in));
		for (String line; (line = in.readLine()) != null; ) {
			log.info(line);
			System.out.println(line);
		}
	}
}`

// log4jSettings has the default strategy, which keeps seven files, and rotates after three lines.
const log4jSettings = `<Configuration><Appenders>
<RollingFile name="file" fileName="logs/app.log" filePattern="logs/%s">
<PatternLayout pattern="%%m%%n"/><SizeBasedTriggeringPolicy size="20"/>
</RollingFile></Appenders>
<Loggers><Root level="info"><AppenderRef ref="file"/></Root></Loggers></Configuration>`

// startLog4j returns a function that logs some lines, and returns all lines so far.
func (f *followed) startLog4j(pattern string) (logLines func(int) string) {
	for name, text := range map[string]string{"Program.java": log4jProgram, "log4j2.xml": fmt.Sprintf(log4jSettings, pattern)} {
		if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600); err != nil {
			f.t.Fatal(err)
		}
	}
	f.sh("javac -J-XX:TieredStopAtLevel=1 -proc:none -nowarn -cp " + log4jJars + " Program.java")
	java := exec.Command("java", "-XX:TieredStopAtLevel=1", "-Dlog4j2.disableJmx=true", "-cp", ".:"+log4jJars, "Program")
	java.Dir, java.Stderr = f.dir, f.t.Output()
	in, inErr := java.StdinPipe()
	out, err := java.StdoutPipe()
	if inErr != nil || err != nil {
		f.t.Fatal(inErr, err)
	}
	startKillable(f.t, java)
	var all []string
	echo := bufio.NewScanner(out)
	return func(count int) string {
		for range count {
			all = append(all, fmt.Sprintf("line %03d\n", len(all)+1))
			if _, err := fmt.Fprint(in, all[len(all)-1]); err != nil || !echo.Scan() {
				f.t.Fatal("Log4j has ended", err)
			}
		}
		return strings.Join(all, "")
	}
}

// awaitSeries waits until the receipt files have exactly some lines, in their order.
func (f *followed) awaitSeries(want string) {
	f.t.Helper()
	nodetest.Await(f.t, "each line in one receipt file", func() bool {
		var got []byte
		for _, path := range append(f.dated(), f.receipt) {
			lines, _, _ := linesIn(path)
			got = append(got, lines...)
		}
		return string(got) == want && provedLines(f.receipt) == uint64(strings.Count(textOf(f.log), "\n"))
	})
}

func TestLogSurvivesLog4jWithKillsAndAnOutage(t *testing.T) {
	tier.Need(t, tier.Long)
	if _, err := exec.LookPath("javac"); err != nil || textOf("/usr/share/java/log4j-api.jar") == "" {
		t.Skip("NOT TESTED: it needs the packages default-jdk-headless and liblog4j2-java")
	}
	for _, pattern := range []string{"app.log.%i", "app-%i.log.gz"} {
		t.Run(strings.ReplaceAll(pattern, "%i", "N"), func(t *testing.T) {
			t.Parallel()
			n := startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond)
			f := newFollowed(n, "lp2pnode")
			logLines := f.startLog4j(pattern)
			all := logLines(1)
			kill := f.start()
			f.awaitSeries(all)
			kill()
			all = logLines(9)
			f.start()
			f.awaitSeries(all)

			node := n.nodes[0]
			if err := node.Signal(syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
			all = logLines(15) // so that Log4j removes a file, and renames all others
			if err := node.Signal(syscall.SIGCONT); err != nil {
				t.Fatal(err)
			}
			f.awaitSeries(all)
			f.expect(f.series("--json"), 0, `"code": "valid"`)

			named := func(i int) string { return "logs/" + strings.ReplaceAll(pattern, "%i", fmt.Sprint(i)) }
			for i := 1; i <= 3; i++ { // into the order of logrotate
				f.sh(fmt.Sprintf("mv %s aside && mv %s %[1]s && mv aside %[2]s", named(i), named(8-i)))
			}
			f.expect(f.series("--json"), 0, `"code": "log_misnamed"`)
			f.sh("rm " + named(4))
			f.expect(f.series("--json"), 1, `"code": "log_missing"`)
		})
	}
}
