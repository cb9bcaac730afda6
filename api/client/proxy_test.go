package client

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// transport answers requests with a function.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func clientOf(f transport) *Client {
	c := New("http://ann:opensesame@node.test")
	c.HTTP.Transport = f
	return c
}

func answer(status int, kind, body string, retryAfter ...string) (*http.Response, error) {
	r := response(status, kind, io.NopCloser(strings.NewReader(body)))
	r.Header["Retry-After"] = retryAfter
	return r, nil
}

func TestProxyIsNotTakenForTheNode(t *testing.T) {
	codes := map[int]Code{429: CodeAway, 502: CodeAway, 503: CodeAway, 504: CodeAway, 401: CodeUnauthorized, 403: CodeForbidden}
	for status, want := range codes {
		for kind, body := range map[string]string{"text/html": "<html>", jsonType: `{"message":"no"}`, "": ""} {
			synctest.Test(t, func(t *testing.T) {
				c := clientOf(func(*http.Request) (*http.Response, error) { return answer(status, kind, body) })
				_, errStatus := c.Status(t.Context())
				_, errReady := c.Ready(t.Context())
				_, errSubmit := c.Submit(t.Context(), blockAt(1).Transactions[0])
				for _, err := range []error{errStatus, errReady, errSubmit} {
					if CodeOf(err) != want || MayPass(err) != (want == CodeAway) || !strings.Contains(err.Error(), http.StatusText(status)) {
						t.Errorf("%d, %q: want code %s, got %q, %v", status, kind, want, CodeOf(err), err)
					}
				}
			})
		}
	}
}

func TestProblemOfAGatewayIsNotTheNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for status, body := range map[int]string{429: `{"status":429}`, 502: `{"status":502}`, 504: `{"status":504}`} {
			c := clientOf(func(*http.Request) (*http.Response, error) { return answer(status, "application/problem+json", body) })
			if _, err := c.Status(t.Context()); CodeOf(err) != CodeAway {
				t.Errorf("%d: got %v", status, err)
			}
		}
	})
}

func TestNoRequestComesBeforeRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, header := range []func() string{
			func() string { return "7" },
			func() string { return time.Now().Add(8 * time.Second).UTC().Format(http.TimeFormat) },
		} {
			var times []time.Time
			c := clientOf(func(*http.Request) (*http.Response, error) {
				if times = append(times, time.Now()); len(times) == 1 {
					return answer(503, "text/html", "", header())
				}
				return answer(200, jsonType, "{}")
			})
			for range 2 {
				if _, err := c.Status(t.Context()); CodeOf(err) != CodeAway {
					t.Errorf("a call that does not wait: got %v", err)
				}
			}
			if _, err := c.Status(KeepTrying(t.Context(), time.Second, nil)); err != nil || len(times) != 2 || times[1].Sub(times[0]) < 7*time.Second {
				t.Errorf("got %v, with requests at %v", err, times)
			}
		}
	})
}

// TestCallsPassAProxyThatLimitsRequests has the strictest limit of nginx: ten a second, without a burst.
func TestCallsPassAProxyThatLimitsRequests(t *testing.T) {
	for _, status := range []int{429, 503} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var last time.Time
			c := clientOf(func(*http.Request) (*http.Response, error) {
				mu.Lock()
				defer mu.Unlock()
				if time.Since(last) < 100*time.Millisecond {
					return answer(status, "text/html", "", "1")
				}
				last = time.Now()
				return answer(200, jsonType, "{}")
			})
			var calls sync.WaitGroup
			for range 6 {
				calls.Go(func() {
					if _, err := c.Status(t.Context()); err != nil {
						t.Errorf("%d: %v", status, err)
					}
				})
			}
			calls.Wait()
		})
	}
}

// TestSubmissionIsNotRepeatedAfterAFailure matters because the node may have the first one, and a
// Sender takes a refusal of the second for a free nonce.
func TestSubmissionIsNotRepeatedAfterAFailure(t *testing.T) {
	posts := 0
	c := clientOf(func(*http.Request) (*http.Response, error) { posts++; return answer(503, "text/html", "") })
	if _, err := c.Submit(KeepTrying(t.Context(), time.Hour, nil), blockAt(1).Transactions[0]); !MayPass(err) || posts != 1 {
		t.Errorf("got %v after %d requests", err, posts)
	}
}

func TestEventsWaitForANodeBehindAProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		away := func(*http.Request) (*http.Response, error) { return answer(502, "text/html", "", "20") }
		c, s := follower(away, streamHangs(startEvent(root), blockEvent(branch(root, "", 1)[0])))
		if _, err := collect(t.Context(), c, root, 1); err != nil || s.times[1].Sub(s.times[0]) < 20*time.Second {
			t.Errorf("got %v, with requests at %v", err, s.times)
		}
	})
}

func TestPasswordGoesOnlyToTheProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := func(c *Client) {
			_, errStatus := c.Status(t.Context())
			_, errRaw := c.Raw(t.Context(), "/\x00", nil)
			_, errWait := c.WaitFor(t.Context(), chain.Hash{1}, 1, nil)
			if text := errors.Join(errStatus, errRaw, errWait).Error() + c.Redacted(); strings.Contains(text, "sesame") {
				t.Errorf("got %s", text)
			}
		}
		for _, status := range []int{0, 200, 401, 403, 404} {
			c := clientOf(func(r *http.Request) (*http.Response, error) {
				if user, password, _ := r.BasicAuth(); user != "ann" || password != "opensesame" {
					t.Errorf("the proxy got %q and %q", user, password)
				}
				if status == 0 {
					return nil, context.DeadlineExceeded
				}
				return answer(status, jsonType, "[]")
			})
			if check(c); c.URL() != "http://ann:opensesame@node.test" {
				t.Errorf("URL: got %s", c.URL())
			}
		}
		for _, invalid := range []string{"ftp://ann:opensesame@node.test", "ann:open/sesame@node.test", "http://ann:open#sesame@node.test"} {
			check(New(invalid))
		}
	})
}

func TestPasswordWithASlashIsRedacted(t *testing.T) {
	for _, address := range []string{"http://ann:/sesame@node.test", "http://ann:123/sesame@node.test"} {
		if got := New(address).Redacted(); strings.Contains(got, "sesame") || !strings.Contains(got, "node.test") {
			t.Errorf("%s: got %s", address, got)
		}
	}
}

func TestSenderWaitsWhileAProxySaysThatTheNodeIsAway(t *testing.T) {
	for _, row := range []struct {
		cfg  SenderConfig
		opts SendOptions
		ends bool
	}{
		{SenderConfig{}, SendOptions{}, false},
		{SenderConfig{}, SendOptions{Receipt: true}, false},
		{SenderConfig{}, SendOptions{NoWait: true}, true},
		{SenderConfig{RetryFor: time.Minute}, SendOptions{}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			c := clientOf(func(*http.Request) (*http.Response, error) { return answer(502, "text/html", "") })
			_, err := NewSender(c, ed25519.NewKeyFromSeed(make([]byte, 32)), row.cfg).Send(ctx, row.opts, chain.Transaction{Data: "a text"})
			if ended := ctx.Err() == nil; ended != row.ends || err == nil {
				t.Errorf("%+v: ended by itself: %t, %v", row, ended, err)
			}
		})
	}
}

func TestWaitOutlastsTheProblemOfAGatewayButNotAFaultOfTheNode(t *testing.T) {
	for status, ends := range map[int]bool{503: false, 500: true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			first := status == 500 // the node answers once before it fails
			c := clientOf(func(r *http.Request) (*http.Response, error) {
				if strings.HasPrefix(r.URL.Path, "/v1/transactions/") && first {
					first = false
					return answer(200, jsonType, `{"state":"unknown"}`)
				}
				return answer(status, "application/problem+json", fmt.Sprintf(`{"status":%d}`, status))
			})
			if _, err := c.WaitFor(ctx, chain.Hash{1}, 1, nil); (ctx.Err() == nil) != ends || err == nil {
				t.Errorf("%d: got %v", status, err)
			}
		})
	}
}

func TestLimitsOfTheNodeAreNotBlamedOnAnotherServer(t *testing.T) {
	for _, row := range []struct {
		status           int
		kind, body, want string
	}{
		{429, "application/problem+json", `{"status":429,"code":"busy","detail":"too many large requests"}`, "it is busy (too many large requests)"},
		{431, "text/plain", "431 Request Header Fields Too Large", "at most 16 KiB"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clientOf(func(*http.Request) (*http.Response, error) { return answer(row.status, row.kind, row.body) })
			if _, err := c.Status(t.Context()); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("%d: want %q, got %v", row.status, row.want, err)
			}
		})
	}
}
