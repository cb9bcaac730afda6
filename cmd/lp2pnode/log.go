package main

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"strings"

	"github.com/libp2p/go-libp2p/gologshim"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

// logger is the log of a node.
type logger struct {
	*slog.Logger
	level, libp2pLevel slog.LevelVar
	human              *humanLog
	format             string // json, human or text
}

// newLogger returns the node's logger, and sets those of libp2p and package log, which are one for the process.
func newLogger(ctx context.Context, out *screen.Stream, o *options) *logger {
	l := &logger{format: o.logFormat, human: newHumanLog(out)}
	l.human.hold = out.IsTerminal()
	if o.logFormat == "auto" && out.IsTerminal() {
		l.format = "human"
	}
	l.Logger = slog.New(l.newHandler(l.human, &l.level))
	l.setLevel(o.logLevel)
	gologshim.SetDefaultHandler(l.newHandler(l.human, &l.libp2pLevel))
	log.SetFlags(0)
	log.SetOutput(libraryLog{l.Logger})
	processOf(ctx).useFormatOf(l)
	if warning := o.env.timeZoneWarning(); warning != "" {
		l.Warn(warning)
	}
	return l
}

// newHandler returns a handler with the format of the log.
func (l *logger) newHandler(to *humanLog, level slog.Leveler) slog.Handler {
	switch l.format {
	case "json":
		return slog.NewJSONHandler(to.out.Unescaped(), &slog.HandlerOptions{Level: level})
	case "human":
		return humanHandler{log: to, level: level}
	}
	return slog.NewTextHandler(to.out.Unescaped(), &slog.HandlerOptions{Level: level})
}

// warning returns a line in the format of the log, without writing it.
func (l *logger) warning(text string) []byte {
	var line bytes.Buffer
	slog.New(l.newHandler(newHumanLog(screen.New(&line, l.human.out.Terminal())), slog.LevelWarn)).Warn(text)
	return line.Bytes()
}

// libraryLog gets the lines that libraries write to package log.
type libraryLog struct{ *slog.Logger }

func (l libraryLog) Write(line []byte) (int, error) {
	l.Info("library", "text", strings.TrimSpace(string(line)))
	return len(line), nil
}

// setLevel sets the lowest level to log. libp2p logs only errors, or everything at level debug.
func (l *logger) setLevel(level slog.Level) {
	l.level.Set(level)
	if level > slog.LevelDebug {
		level = slog.LevelError
	}
	l.libp2pLevel.Set(level)
}
