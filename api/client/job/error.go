package job

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// Code names an [Error] for programs.
type Code string

// The codes of [Record].
const (
	CodeOptions      Code = "options"       // the options contradict each other, or one has an invalid value
	CodeUnreadable   Code = "unreadable"    // the file or directory cannot be read
	CodeChanged      Code = "changed"       // the file changed while it was read
	CodeCannotEmbed  Code = "cannot_embed"  // the content is larger than any chain accepts
	CodeTooLarge     Code = "too_large"     // the content is larger than this chain accepts
	CodeEmpty        Code = "empty"         // the directory has no file to record; as a warning, the input has no bytes
	CodeEmptyVersion Code = "empty_version" // an empty input would supersede a document that has content
	CodeSkipped      Code = "skipped"       // an entry of a directory is a link, or no regular file
	CodeHidden       Code = "hidden"        // an entry of a directory is hidden
	CodeIgnored      Code = "ignored"       // an ignore list was meant to keep a file out, but does not
	CodeIncomplete   Code = "incomplete"    // some files of the directory could not be recorded
	CodeReceiptFile  Code = "receipt_file"  // the receipt file has other content, or its directory is missing
	CodeNoReceipt    Code = "no_receipt"    // the record is in the chain, but its receipt is not in the file yet
	CodeSuperseded   Code = "superseded"    // warning: the reused record is replaced or withdrawn
	CodeRenewed      Code = "renewed"       // warning: the receipt in the file was not valid at the node, and is replaced
	CodeBehind       Code = "behind"        // the subject may be the id of a transaction that the node does not have yet
)

// The codes of [Withdraw], beside CodeOptions and CodeSuperseded.
const (
	CodeNoRecord     Code = "no_record"     // the issuer has no record about the subject
	CodeNotIssuer    Code = "not_issuer"    // the record is from another issuer
	CodeStolen       Code = "stolen"        // the record does not hold anyway, because its key was stolen
	CodeLogContinues Code = "log_continues" // the record is a batch of a log, and not its last one
	CodeLastBatch    Code = "last_batch"    // warning: the withdrawal holds only while the log does not go on
	CodeNotUndone    Code = "not_undone"    // the transaction is an order, or a payment without a text; as a warning, the coins stay paid
)

// The codes of [Order], beside CodeOptions.
const (
	CodeNoStake  Code = "no_stake"  // the chain has no stake, so it takes no bond, no unbonding and no coins for the system account
	CodeNoKey    Code = "no_key"    // the vote would add a validator or an organisation whose address can have no key
	CodeNoQuorum Code = "no_quorum" // warning: too few validators would be online for a final block
	CodeLastBond Code = "last_bond" // warning: no bond would be left that can make a validator
	CodeNoSeat   Code = "no_seat"   // warning: the sender would keep coins bonded without being a validator
)

// Error is a failure or a warning that a job has found itself. The errors of the node and of the
// Sender keep their own types. Decide by Code, because the text may change.
type Error struct {
	Code Code
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

func errorf(code Code, format string, args ...any) *Error {
	return &Error{code, fmt.Errorf(format, args...)}
}

// withCode gives an error a code, unless it is nil or has one.
func withCode(code Code, err error) error {
	if err == nil || codeOf(err) != "" {
		return err
	}
	return &Error{code, err}
}

func codeOf(err error) Code {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// brokenRule returns the rule that the node or the client found broken, or "".
func brokenRule(err error) chain.Rule {
	if broken, ok := errors.AsType[*chain.RuleError](err); ok {
		return broken.Rule
	}
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return chain.Rule(p.Rule)
	}
	return ""
}
