// Package recordkind finds out what a request to record is about, and which options go with that.
// The command and package job share these rules, and each words a refusal in its own terms.
package recordkind

import (
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
)

// Kind is what a request records.
type Kind int

// The kinds of requests.
const (
	Text     Kind = iota + 1
	File          // one file or named pipe
	Stream        // content without a path, such as standard input
	Files         // a directory or several paths, with one record for each file
	Archive       // a directory in one record
	Versions      // a directory as the next archive in a folder of receipt files
	Log           // the lines of a file or a stream
)

var kindNames = map[Kind]string{
	Text: "a text", File: "a file", Stream: "a stream", Files: "files that get a record each",
	Archive: "an archive", Versions: "the versions of a directory", Log: "a log",
}

func (k Kind) String() string { return kindNames[k] }

// Option is a set of options.
type Option uint

// The options. They have the names of the fields of job.RecordOptions. Only the command has Proof.
const (
	Subject Option = 1 << iota
	Embed
	Again
	Receipt
	Receipts
	Lines
	Follow
	Finished
	Proof
)

var optionNames = map[Option]string{
	Subject: "Subject", Embed: "Embed", Again: "Again", Receipt: "Receipt", Receipts: "Receipts",
	Lines: "Lines", Follow: "Follow", Finished: "Finished", Proof: "Proof",
}

// String returns the name of a single option.
func (o Option) String() string { return optionNames[o] }

// If returns the option if it is given, and otherwise the empty set.
func (o Option) If(given bool) Option {
	if given {
		return o
	}
	return 0
}

// allowed has the options that each kind takes.
var allowed = map[Kind]Option{
	Text:     Subject | Again | Receipt | Proof,
	File:     Subject | Again | Receipt | Proof | Embed,
	Stream:   Subject | Again | Receipt | Proof | Embed,
	Files:    Again | Embed,
	Archive:  Subject | Receipt | Proof,
	Versions: Subject | Receipts,
	Log:      Subject | Receipt | Lines | Follow | Finished,
}

// Request is what a caller has asked for. It needs exactly one of Text, Path, Paths and Stream.
type Request struct {
	Text   bool
	Path   bool
	Paths  bool
	Stream bool

	Info    fs.FileInfo // of the path; nil if that does not exist
	Options Option
}

// ConflictError means that an option does not go with the kind of a request.
type ConflictError struct {
	Kind   Kind
	Option Option
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("the option %s is not for %s", e.Option, e.Kind)
}

// The other reasons for which Of refuses a request.
var (
	ErrInput          = errors.New("want exactly one of a text, a path, several paths and a stream")
	ErrNotDirectory   = errors.New("a folder of receipt files is for the versions of a directory")
	ErrDirectory      = errors.New("a directory is not a log")
	ErrNoReceipt      = errors.New("a log needs a receipt file for its lines and their proofs")
	ErrFollowStream   = errors.New("only a log in a file can be followed")
	ErrFollowFinished = errors.New("a finished log cannot be followed")
)

// Of returns the kind of a request. The error is a *ConflictError, or one of this package's variables.
func Of(r Request) (Kind, error) {
	inputs := 0
	for _, given := range []bool{r.Text, r.Path, r.Paths, r.Stream} {
		if given {
			inputs++
		}
	}
	if inputs != 1 {
		return 0, ErrInput
	}
	kind := r.kind()
	if extra := r.Options &^ allowed[kind]; extra != 0 {
		return 0, &ConflictError{kind, 1 << bits.TrailingZeros(uint(extra))}
	}
	if err := r.checkNeeds(kind); err != nil {
		return 0, err
	}
	return kind, nil
}

func (r Request) has(o Option) bool { return r.Options&o == o }
func (r Request) isDir() bool       { return r.Info != nil && r.Info.IsDir() }

func (r Request) kind() Kind {
	switch {
	case r.Text:
		return Text
	case r.Paths:
		return Files
	case r.has(Receipts):
		return Versions
	case r.has(Lines):
		return Log
	case r.Stream:
		return Stream
	case !r.isDir():
		return File
	case r.has(Receipt):
		return Archive
	}
	return Files
}

// checkNeeds returns an error if a request lacks something that its kind needs.
func (r Request) checkNeeds(kind Kind) error {
	switch {
	case kind == Versions && !r.isDir():
		return ErrNotDirectory
	case kind != Log:
		return nil
	case r.has(Follow | Finished):
		return ErrFollowFinished
	case r.has(Follow) && r.Stream:
		return ErrFollowStream
	case !r.has(Receipt):
		return ErrNoReceipt
	case r.isDir():
		return ErrDirectory
	}
	return nil
}
