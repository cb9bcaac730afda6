package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestUnknownVariableIsRefused(t *testing.T) {
	for advice, names := range map[string]string{
		"for --members-only, rename it to LP2P_MEMBERS_ONLY,": "LP2P_MEMBERS-ONLY lp2p_members_only Lp2p_Members_Only LP2P_members_only LP2PNODE_MEMBERS_ONLY LP2PMEMBERS_ONLY LP2P__MEMBERS_ONLY",
		"for --config, rename it to LP2P_CONFIG,":             "lp2pnode_config",
		"for --tls-cert, rename it to LP2P_TLS_CERT,":         "LP2P_API_CERT lp2p_api_cert",
		"for --tls-key, rename it to LP2P_TLS_KEY,":           "LP2P_API_KEY",
		"for --hosts, rename it to LP2P_HOSTS,":               "LP2P_API_HOSTS",
		"rename it to LP2P_TOKEN,":                            "LP2PNODE_TOKEN lp2p_token",
		"rename it to one that": `LP2P_API_URL LP2P_URL LP2P_DIR LP2P_GENESIS_FILE LP2P_MEMBER_ONLY LP2P_TOKEN_FILE LP2P_TESTNET LP2P_
			lp2p_url Lp2p_Member_Only LP2PNODE_URL LP2PNODE_DATADIR LP2P-URL lp2p_port`,
	} {
		for given := range strings.FieldsSeq(names) {
			err := newSettings(environment{given + "=x"}).refuseUnknownVariables()
			if want := "the variable " + given + " is not a setting: " + advice; err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("want %q, got %v", want, err)
			}
		}
	}
}

func TestDoctorNamesTheVariableThatStopsANode(t *testing.T) {
	got := newSettings(environment{"LP2PNODE_MEMBERS_ONLY=true"}).checkVariables()
	if len(got) != 1 || got[0].OK || !strings.Contains(got[0].Fix, "LP2P_MEMBERS_ONLY") {
		t.Errorf("want one failed check with the right name, got %+v", got)
	}
	if got := newSettings(environment{"LP2P_MEMBERS_ONLY=true"}).checkVariables(); got != nil {
		t.Errorf("want no result for a right name, got %+v", got)
	}
}

func TestOtherVariablesStopNoNode(t *testing.T) {
	names := strings.Fields(`LP2P_CONFIG LP2P_TOKEN LP2P_PASSPHRASE LP2P_RECOVERY
		LP2P_PORT LP2P_SERVICE_HOST LP2P_SERVICE_PORT_API LP2P_PORT_9471_TCP_ADDR LP2P_API_PORT LP2P_API_SERVICE_HOST LP2PNODE_API_PORT
		LP2PNODE_SERVICE_HOST LP2PNODE_INVITATION LP2P LP2PNODE LP2PD_HOME MEMBER_ONLY
		LP2P_TEST LP2P_TEST_SCREENS LP2P_SCREENS LP2P_LARGE LP2P_BENCH_SECONDS`)
	for _, pattern := range []string{"docker-compose.yml", "Dockerfile", ".ci/run", "deploy/*.service", "deploy/*.sh", "test/bench/*.go", "examples/*.*"} {
		paths, _ := filepath.Glob("../../" + pattern)
		if len(paths) == 0 {
			t.Errorf("no file matches %s", pattern)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			names = append(names, regexp.MustCompile(`\bLP2P(NODE)?_\w+`).FindAllString(string(text), -1)...)
		}
	}
	for name := range newSettings(nil).flags {
		names = append(names, variable(name))
	}
	for _, name := range names {
		if err := newSettings(environment{name + "=x"}).refuseUnknownVariables(); err != nil {
			t.Error(err)
		}
	}
}

func TestUnknownVariableStopsEachStartBeforeItWrites(t *testing.T) {
	for _, line := range []string{"", "run", "config", "join 127.0.0.1:1", "found union --organisation north --with south"} {
		dir := t.TempDir()
		// If the variable were overlooked, the profile would stop the command with another message.
		env := []string{"XDG_DATA_HOME=" + dir, "LP2P_MEMBER_ONLY=true", "LP2P_PROFILE=none"}
		code, _, stderr := execute(t, env, strings.Fields(line)...)
		if written, _ := os.ReadDir(dir); code != exitUsage || !strings.Contains(stderr, "LP2P_MEMBER_ONLY is not a setting") || len(written) > 0 {
			t.Errorf("%q: got status %d, the files %v and %s", line, code, written, stderr)
		}
	}
}

func TestConfigShowsTheSettingsBesideAnUnknownVariable(t *testing.T) {
	code, stdout, stderr := execute(t, []string{"XDG_DATA_HOME=" + t.TempDir(), "LP2P_DATADIR=ledger"}, "config")
	if code != exitUsage || !strings.Contains(stdout, "data-dir") || !strings.Contains(stderr, "LP2P_DATADIR is not a setting") {
		t.Errorf("got status %d and %s%s", code, stdout, stderr)
	}
}
