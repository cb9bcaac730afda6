package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"syscall"

	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/envproxy"
)

// Code names an error or a [Diagnosis] for programs. Sentences may change, and codes do not.
type Code string

// The codes of errors. A *Problem may have others, which the node chooses.
const (
	CodeNoNode       Code = "no_node"      // no program listens at the address
	CodeTimeout      Code = "timeout"      // the node does not answer in time
	CodeUnreachable  Code = "unreachable"  // the connection fails for another reason
	CodeAway         Code = "away"         // a proxy answers 429, 502, 503 or 504 in place of the node
	CodeUnauthorized Code = "unauthorized" // a proxy answers 401
	CodeForbidden    Code = "forbidden"    // a proxy answers 403
	CodeNotANode     Code = "not_a_node"   // another server answers
	CodeRefused      Code = "refused"      // a *Problem without a code of its own

	CodeTokenNeeded  Code = "token_needed"  // the node demands a token for reading
	CodeTokenInvalid Code = "token_invalid" // the token for reading is wrong or revoked

	CodeBehind       Code = "behind"        // the node may lack the latest blocks
	CodePinMissing   Code = "pin_missing"   // the node lacks its pinned block, and confirms nothing until it has that
	CodeWritesPaused Code = "writes_paused" // the node stores nothing
	CodeBadProof     Code = "bad_proof"     // the node has sent a receipt or a signature that is not valid
	CodeDisagreement Code = "disagreement"  // the nodes of a list have different histories, or may have

	CodeOutbox          Code = "outbox"            // a Sender cannot use SenderConfig.Dir
	CodeHighFee         Code = "high_fee"          // the node asks for more than a Sender pays unasked
	CodeUnderpaid       Code = "underpaid"         // an earlier record of the key pays too little for the node
	CodePaymentRefused  Code = "payment_refused"   // a Sender does not sign a payment twice
	CodeReserved        Code = "reserved"          // the nonce belongs to an open file of Sender.SignFile
	CodeReceiptTooLarge Code = "receipt_too_large" // the node cannot make a receipt that verifiers accept
)

// CodeOf returns the code of the outermost error in err's chain that has one, or "".
func CodeOf(err error) Code {
	var coded interface{ errorCode() Code }
	if errors.As(err, &coded) {
		return coded.errorCode()
	}
	return ""
}

// MayPass reports whether a later call may succeed without any change by the caller: the node is
// away, overloaded, failing or behind. All calls that wait decide by it, but they end at a bad proof.
func MayPass(err error) bool {
	if e, ok := errors.AsType[*codedError](err); ok {
		return e.mayPass
	}
	if p, ok := errors.AsType[*Problem](err); ok {
		return p.Status >= http.StatusInternalServerError || p.Status == http.StatusTooManyRequests
	}
	return errors.As(err, new(*UnreachableError)) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrUndecided)
}

// refusal returns the Problem with which the node has refused a request without acting on it, or nil.
// A missing token says nothing about what was asked.
func refusal(err error) *Problem {
	if p, ok := errors.AsType[*Problem](err); ok && p.Status < http.StatusInternalServerError && !lacksToken(p) {
		return p
	}
	return nil
}

// codedError is an error with a code.
type codedError struct {
	error
	code    Code
	mayPass bool
}

func (e *codedError) Unwrap() error   { return e.error }
func (e *codedError) errorCode() Code { return e.code }

// lasting returns an error that stays until the caller changes something.
func lasting(code Code, format string, args ...any) error {
	return &codedError{fmt.Errorf(format, args...), code, false}
}

// passing returns an error that may pass.
func passing(code Code, format string, args ...any) error {
	return &codedError{fmt.Errorf(format, args...), code, true}
}

// UnreachableError means that the node does not answer. Nothing answers at its URL, or a proxy says
// that the node is away.
type UnreachableError struct {
	URL string // without user and password
	Err error
}

func (e *UnreachableError) Error() string {
	switch e.errorCode() {
	case CodeNoNode:
		return "no node answers at " + e.URL
	case CodeTimeout:
		if e.isProxied() || errors.Is(e.Err, apitransport.ErrTooSlow) {
			break
		}
		return fmt.Sprintf("the node at %s does not answer in time", e.URL)
	case CodeAway:
		return fmt.Sprintf("the node at %s is away or busy: %v", e.URL, e.Err)
	}
	return fmt.Sprintf("cannot reach a node at %s: %v", e.URL, e.Err)
}

func (e *UnreachableError) Unwrap() error { return e.Err }

// isProxied reports whether a forward proxy was asked, whose failure says nothing about the node.
func (e *UnreachableError) isProxied() bool { return errors.As(e.Err, new(*envproxy.Error)) }

func (e *UnreachableError) errorCode() Code {
	switch {
	case Refused(e.Err) && !e.isProxied():
		return CodeNoNode
	case errors.Is(e.Err, context.DeadlineExceeded):
		return CodeTimeout
	case awayOf(e.Err) != nil:
		return CodeAway
	}
	return CodeUnreachable
}

// Refused reports whether err means that no program listens at the address of a connection.
func Refused(err error) bool {
	const windows = syscall.Errno(10061) // WSAECONNREFUSED, which is not ECONNREFUSED
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, windows)
}

// undelivered reports whether a request has certainly not reached the node.
func undelivered(err error) bool {
	return Refused(err) || isDenied(err)
}

// isDenied reports whether a node or its proxy has refused the client's credentials.
func isDenied(err error) bool {
	return CodeOf(err) == CodeUnauthorized || CodeOf(err) == CodeForbidden || lacksToken(err)
}
