package system_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// readProfile returns a profile of a node that runs with --debug. The name may end in a query.
func (p *process) readProfile(name string) ([]byte, error) {
	token, err := os.ReadFile(filepath.Join(p.Dir, "api.token"))
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequest(http.MethodGet, p.API.URL()+"/debug/pprof/"+name, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	response, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s of %s: %s", name, p.name, response.Status)
	}
	return io.ReadAll(response.Body)
}

// requireNoLeakedGoroutine fails if the garbage collector of a node finds a goroutine that nothing can wake any more.
func (p *process) requireNoLeakedGoroutine() {
	p.t.Helper()
	leaks, err := p.readProfile("goroutineleak?debug=1")
	if err != nil {
		p.t.Fatal(err)
	}
	if !bytes.HasPrefix(leaks, []byte("goroutineleak profile: total 0\n")) {
		p.t.Errorf("%s has leaked goroutines:\n%s", p.name, leaks)
	}
}
