package main

import (
	"os"
	"strings"
	"testing"
)

func TestNearMissOfASettingIsRefused(t *testing.T) {
	for given, want := range map[string]string{
		"LP2P_MEMBER_ONLY": "LP2P_MEMBERS_ONLY", "LP2P_MEMBERSONLY": "LP2P_MEMBERS_ONLY", "LP2P_ONLY_MEMBERS": "LP2P_MEMBERS_ONLY",
		"LP2P_MEMBERS-ONLY": "LP2P_MEMBERS_ONLY", "lp2p_members_only": "LP2P_MEMBERS_ONLY", "LP2PNODE_MEMBERS_ONLY": "LP2P_MEMBERS_ONLY",
		"LP2P_BOTSTAP": "LP2P_BOOTSTRAP", "LP2P_MNDS": "LP2P_MDNS", "LP2P_HOST": "LP2P_HOSTS", "LP2P_CONFG": "LP2P_CONFIG",
		"LP2P_API_CERTS": "LP2P_TLS_CERT", "LP2P_TLS_CRT": "LP2P_TLS_CERT", "LP2P_API_AUHT": "LP2P_API_AUTH",
		"LP2P_RECOVER": "LP2P_RECOVERY", "LP2PNODE_TOKEN": "LP2P_TOKEN", "LP2P_PASS_PHRASE": "LP2P_PASSPHRASE",
	} {
		err := newSettings(environment{given + "=x"}).refuseMisspeltVariables()
		if err == nil || !strings.Contains(err.Error(), "rename it to "+want+",") {
			t.Errorf("%s: want the name %s, got %v", given, want, err)
		}
	}
}

func TestDoctorNamesTheVariableThatStopsANode(t *testing.T) {
	got := newSettings(environment{"LP2P_MEMBER_ONLY=true"}).checkVariables()
	if len(got) != 1 || got[0].OK || !strings.Contains(got[0].Fix, "LP2P_MEMBERS_ONLY") {
		t.Errorf("want one failed check with the right name, got %+v", got)
	}
	if got := newSettings(environment{"LP2P_MEMBERS_ONLY=true"}).checkVariables(); got != nil {
		t.Errorf("want no result for a right name, got %+v", got)
	}
}

func TestOtherVariablesStopNoNode(t *testing.T) {
	names := strings.Fields(`LP2P_API_CERT LP2P_API_KEY LP2P_API_HOSTS LP2P_CONFIG LP2P_TOKEN LP2P_PASSPHRASE LP2P_RECOVERY
		LP2P_PORT LP2P_SERVICE_HOST LP2P_SERVICE_PORT_API LP2P_PORT_9471_TCP_ADDR LP2P_API_PORT LP2P_API_SERVICE_HOST LP2PNODE_API_PORT
		LP2P_HOME LP2P_VERSION LP2P_BOTSTP LP2P_ LP2PNODE_RELOAD_FILE MEMBER_ONLY
		LP2PNODE_INVITATION LP2P_TOKEN_FILE LP2P_IMAGE LP2P_DOCKERFILE LP2P_P2P_PORT LP2P_MINER_API_PORT LP2P_MINER_P2P_PORT LP2P_SCREENS LP2P_LARGE`)
	for name := range newSettings(nil).flags {
		names = append(names, variable(name))
	}
	for _, name := range names {
		if err := newSettings(environment{name + "=x"}).refuseMisspeltVariables(); err != nil {
			t.Error(err)
		}
	}
}

func TestMisspeltVariableStopsEachStartBeforeItWrites(t *testing.T) {
	for _, line := range []string{"", "run", "config", "join 127.0.0.1:1", "found union --organisation north --with south"} {
		dir := t.TempDir()
		// If the variable were overlooked, the profile would stop the command with another message.
		env := []string{"XDG_DATA_HOME=" + dir, "LP2P_MEMBER_ONLY=true", "LP2P_PROFILE=none"}
		code, _, stderr := execute(t, env, strings.Fields(line)...)
		if written, _ := os.ReadDir(dir); code != exitUsage || !strings.Contains(stderr, "for --members-only") || len(written) > 0 {
			t.Errorf("%q: got status %d, the files %v and %s", line, code, written, stderr)
		}
	}
}

func TestConfigShowsTheSettingsBesideAMisspeltVariable(t *testing.T) {
	code, stdout, stderr := execute(t, []string{"XDG_DATA_HOME=" + t.TempDir(), "LP2P_DATADIR=ledger"}, "config")
	if code != exitUsage || !strings.Contains(stdout, "data-dir") || !strings.Contains(stderr, "rename it to LP2P_DATA_DIR") {
		t.Errorf("got status %d and %s%s", code, stdout, stderr)
	}
}
