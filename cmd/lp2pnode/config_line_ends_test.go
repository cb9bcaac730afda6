package main

import (
	"strings"
	"testing"
)

func TestConfigurationMayHaveAnyLineEnds(t *testing.T) {
	table := newSettings(nil).table
	for _, end := range []string{"\n", "\r\n", "\r"} {
		values, err := parseConfig("node.toml", []byte("# a node"+end+"mine = false"+end+"mdns = true"+end), table)
		if err != nil || values["mine"].text != "false" || values["mdns"].where != "node.toml:3" {
			t.Errorf("%q: got %v, %v", end, values, err)
		}
	}
}

func TestConfigurationGetsNoAdviceAboutARightBoolean(t *testing.T) {
	_, err := parseConfig("node.toml", []byte("mine alone = true\n"), newSettings(nil).table)
	if err == nil || strings.Contains(err.Error(), "small letters") {
		t.Errorf("got %v", err)
	}
}
