package job

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// Error is a failure or a warning that a job has found itself. The errors of the node and of the
// Sender keep their own types. Decide by Code, because the text may change.
//
// Of [Record]:
//
//	options         the options contradict each other, or one has an invalid value
//	unreadable      the file or directory cannot be read
//	changed         the file changed while it was read
//	cannot-embed    the content is larger than any chain accepts
//	too-large       the content is larger than this chain accepts
//	empty           the directory has no file to record
//	skipped         an entry of a directory is a link, or no regular file
//	hidden          an entry of a directory is hidden
//	incomplete      some files of the directory could not be recorded
//	receipt-file    the receipt file has other content, or its directory is missing
//	no-receipt      the record is in the chain, but its receipt is not in the file yet
//	superseded      warning: the reused record is replaced or withdrawn
//
// Of [Withdraw], beside options and superseded:
//
//	no-record       the issuer has no record about the subject
//	not-issuer      the record is from another issuer
//	stolen          the record does not hold anyway, because its key was stolen
//	log-continues   the record is a batch of a log, and not its last one
//	last-batch      warning: the withdrawal holds only while the log does not go on
//
// Of [Order]:
//
//	no-quorum       warning: too few validators would be online for a final block
//	last-bond       warning: no bond would be left that can make a validator
type Error struct {
	Code string
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

func errorf(code, format string, args ...any) *Error {
	return &Error{code, fmt.Errorf(format, args...)}
}

// withCode gives an error a code, unless it is nil or has one.
func withCode(code string, err error) error {
	if err == nil || codeOf(err) != "" {
		return err
	}
	return &Error{code, err}
}

func codeOf(err error) string {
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
