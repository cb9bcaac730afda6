package chain_test

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestWhiteSpaceAnywhereInABlockIsNamed(t *testing.T) {
	v := readVectors(t)
	r := v.rules(t)
	block := v.Blocks[1] // with two transactions
	for form, decode := range map[string]func(string) error{
		block.Canonical: func(raw string) error { _, err := r.DecodeBlock([]byte(raw)); return err },
		block.Compact:   func(raw string) error { _, err := r.DecodeCompactBlock([]byte(raw)); return err },
	} {
		spaced := []string{strings.NewReplacer(`":`, `": `, `,"`, `, "`).Replace(form)} // as Python writes it
		isQuoted, isEscaped := false, false
		for i, c := range form + "." {
			if !isQuoted {
				for _, space := range []string{" ", "\t", "\r\n", "\n"} {
					spaced = append(spaced, form[:i]+space+form[i:])
				}
			}
			if c == '"' && !isEscaped {
				isQuoted = !isQuoted
			}
			isEscaped = c == '\\' && !isEscaped
		}
		for _, raw := range spaced {
			err := decode(raw)
			wantRule(t, err, chain.RuleForm, chain.ErrInvalid)
			if err == nil || !strings.Contains(err.Error(), "white space outside a string") {
				t.Fatalf("got %v for %s", err, raw)
			}
		}
	}
}

func TestWhiteSpaceIsNotBlamedForOtherFaults(t *testing.T) {
	r := readVectors(t).rules(t)
	for raw, want := range map[string]string{
		`{"data":"a b"}`:        `no "transactions"`,
		`{"data":"a \" b"}`:     `no "transactions"`,
		`{"data": "cut off`:     `no "transactions"`,
		`this is no block`:      `no "transactions"`,
		` `:                     `no "transactions"`,
		`{"data":"a\\" ,"b":1}`: `white space outside a string, near "{\"data\":\"a\\\\\" ,\"b\":1}"`,
	} {
		if _, err := r.DecodeBlock([]byte(raw)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want %s, got %v", raw, want, err)
		}
	}
}
