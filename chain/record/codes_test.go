package record_test

import (
	"cmp"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Verdicts of the vectors with their codes.
const (
	differs        = no + "#differs"
	wrongName      = no + "#wrong_name"
	wrongSubject   = no + "#wrong_subject"
	wrongSender    = no + "#wrong_sender"
	unsignedRecord = no + "#unsigned"
	forgedName     = no + "#forged_organisation"
	badCertificate = no + "#bad_certificate"
	beforeGenesis  = no + "#before_genesis"
	otherHash      = unknown + "#other_hash"
	otherBlock     = no + "#other_block"
	unrecovered    = unknown + "#untrusted_recovery"
	noReceiptYet   = unknown + "#no_receipt_yet"
)

// provedWith is the verdict on a final record with a code.
func provedWith(code record.Code) map[string]string {
	return want(unknown, dated+"#"+string(code), dated+"#"+string(code))
}

// codedVector is a vector as its file has it.
type codedVector struct {
	vector
	Codes map[string]record.Code `json:"codes"`
}

// coded splits each verdict from the code behind it. One without a code gets the usual one of its
// result. compared says whether the vector has a directory or a content.
func coded(v vector, compared bool) codedVector {
	out := codedVector{v, map[string]record.Code{}}
	out.Want = map[string]string{}
	for with, want := range v.Want {
		verdict, code, _ := strings.Cut(want, "#")
		usual := record.CodeValid
		switch {
		case verdict == no:
			usual = record.CodeDamaged
		case verdict == unknown && with == "node":
			usual = record.CodeNodeLacksBlock
		case verdict == unknown:
			usual = record.CodeNoTrust
		case !compared && v.Options["file"]+v.Options["text"] == "" && (strings.Contains(v.Receipt, `\"sha256\"`) || strings.Contains(v.Receipt, `\"root\"`)):
			usual = record.CodeNotCompared
		}
		out.Want[with], out.Codes[with] = verdict, cmp.Or(record.Code(code), usual)
	}
	return out
}
