// Package profiles serves the profiles of the running program in the form that go tool pprof expects.
//
// It has the routes and parameters of net/http/pprof. That package cannot be used, because importing it publishes the
// profiles on http.DefaultServeMux of every program that embeds a node.
package profiles

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"io"
	"math"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"strings"
	"time"

	"github.com/google/pprof/profile"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// Register adds the routes below a path that ends with a slash.
func Register(mux *http.ServeMux, path string) {
	mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
		if name := strings.TrimPrefix(r.URL.Path, path); name != "" {
			serveNamed(w, r, name)
			return
		}
		serveIndex(w)
	})
	mux.HandleFunc("GET "+path+"cmdline", serveCommandLine)
	mux.HandleFunc("GET "+path+"symbol", serveSymbols)
	mux.Handle("GET "+path+"profile", recording{"profile", 30 * time.Second, pprof.StartCPUProfile, pprof.StopCPUProfile})
	mux.Handle("GET "+path+"trace", recording{"trace", time.Second, trace.Start, trace.Stop})
}

const plainText = "text/plain; charset=utf-8"

func serveIndex(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprint(w, "<!doctype html>\n<title>/debug/pprof/</title>\n<p>These profiles are available:</p>\n<ul>\n")
	for _, p := range pprof.Profiles() {
		fmt.Fprintf(w, "<li><a href=\"%s?debug=1\">%[1]s</a> (%d)</li>\n", html.EscapeString(p.Name()), p.Count())
	}
	for _, link := range []string{"goroutine?debug=2", "cmdline", "profile", "symbol", "trace"} {
		fmt.Fprintf(w, "<li><a href=\"%s\">%[1]s</a></li>\n", link)
	}
	fmt.Fprint(w, "</ul>\n")
}

func serveCommandLine(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", plainText)
	fmt.Fprint(w, strings.Join(os.Args, "\x00"))
}

// serveSymbols names the functions of the addresses in a query such as 0x4a1f20+0x4a2000.
func serveSymbols(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", plainText)
	fmt.Fprintln(w, "num_symbols: 1") // Any number but 0 says that there are symbols.
	for word := range strings.SplitSeq(r.URL.RawQuery, "+") {
		address, _ := strconv.ParseUint(word, 0, 64) // No function is at 0.
		if f := runtime.FuncForPC(uintptr(address)); f != nil {
			fmt.Fprintf(w, "%#x %s\n", address, f.Name())
		}
	}
}

// serveNamed serves a profile that the runtime keeps. With the parameter seconds, it serves the change in that time.
func serveNamed(w http.ResponseWriter, r *http.Request, name string) {
	p := pprof.Lookup(name)
	if p == nil {
		http.Error(w, "there is no such profile; /debug/pprof/ lists them", http.StatusNotFound)
		return
	}
	debug, _ := strconv.Atoi(r.FormValue("debug")) // Anything else means the binary form.
	if r.FormValue("seconds") != "" {
		serveDelta(w, r, p, debug)
		return
	}
	if collect, _ := strconv.Atoi(r.FormValue("gc")); collect > 0 && name == "heap" {
		runtime.GC()
	}
	if debug == 0 {
		setAttachment(w, name)
	} else {
		w.Header().Set("Content-Type", plainText)
	}
	_ = p.WriteTo(w, debug) // It fails only if the client has left.
}

func serveDelta(w http.ResponseWriter, r *http.Request, p *pprof.Profile, debug int) {
	period := periodOf(r)
	if period == 0 || debug != 0 {
		http.Error(w, "seconds: want a positive number, and no parameter debug beside it", http.StatusBadRequest)
		return
	}
	var earlier, later bytes.Buffer
	err := p.WriteTo(&earlier, 0)
	waits.Sleep(r.Context(), period)
	err = cmp.Or(err, r.Context().Err(), p.WriteTo(&later, 0))
	var delta *profile.Profile
	if err == nil {
		delta, err = subtract(&later, &earlier, period)
	}
	if err != nil {
		http.Error(w, "cannot make the profile: "+err.Error(), http.StatusInternalServerError)
		return
	}
	setAttachment(w, p.Name()+"-delta")
	_ = delta.Write(w) // It fails only if the client has left.
}

// subtract returns the difference between two profiles that the runtime has written.
func subtract(later, earlier io.Reader, period time.Duration) (*profile.Profile, error) {
	after, errAfter := profile.Parse(later)
	before, errBefore := profile.Parse(earlier)
	if err := cmp.Or(errAfter, errBefore); err != nil {
		return nil, err
	}
	before.Scale(-1)
	after.DurationNanos = period.Nanoseconds()
	return profile.Merge([]*profile.Profile{after, before})
}

// recording is a profile that the runtime writes between two calls.
type recording struct {
	name  string
	usual time.Duration // without the parameter seconds
	start func(io.Writer) error
	stop  func()
}

func (rec recording) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	setAttachment(w, rec.name)
	if err := rec.start(w); err != nil {
		w.Header().Del("Content-Disposition")
		http.Error(w, fmt.Sprintf("cannot start the %s: %v", rec.name, err), http.StatusInternalServerError)
		return
	}
	defer rec.stop()
	waits.Sleep(r.Context(), cmp.Or(periodOf(r), rec.usual))
}

// periodOf returns the parameter seconds, or 0 unless that is a positive number.
func periodOf(r *http.Request) time.Duration {
	seconds, err := strconv.ParseFloat(r.FormValue("seconds"), 64)
	if err == nil && 0 < seconds && seconds < math.MaxInt32 {
		return time.Duration(seconds * float64(time.Second))
	}
	return 0
}

func setAttachment(w http.ResponseWriter, name string) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name))
}
