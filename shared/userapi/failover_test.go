package userapi

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"consort/shared/failover"
)

// hosts is a network in simulated time. Its hosts work, unless they have a fault.
type hosts struct {
	nodes string // that they list
	file  string
	// checksLevels lets clients ask for the levels. Those requests are then among the ones that the hosts have got.
	checksLevels bool

	mu     sync.Mutex
	faults map[string]string
	got    []string // hosts of the requests with a token
}

func (h *hosts) RoundTrip(r *http.Request) (*http.Response, error) {
	h.mu.Lock()
	fault, isProbe := h.faults[r.URL.Host], r.URL.Path == "/readyz"
	if r.Header.Get("Authorization") != "" && fault != "dead" {
		h.got = append(h.got, r.URL.Host)
	}
	h.mu.Unlock()

	w := httptest.NewRecorder()
	w.Header().Set(failover.ClusterHeader, "ours")
	switch {
	case fault == "dead":
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	case fault == "hanging", fault == "cut off while waiting" && !isProbe:
		<-r.Context().Done()
		return nil, r.Context().Err()
	case strings.HasPrefix(fault, "cut off"):
		w.WriteHeader(http.StatusServiceUnavailable)
	case fault == "busy" && !isProbe:
		time.Sleep(defaultRetryFor)
		w.WriteHeader(http.StatusServiceUnavailable)
	case fault == "foreign":
		w.Header().Set(failover.ClusterHeader, "theirs")
	case r.URL.Path == APIPrefix+"/version" && h.checksLevels && fault == "older":
		answerLevel(NeededLevel-1)(w, r)
	case r.URL.Path == APIPrefix+"/version" && h.checksLevels:
		answerLevel(NeededLevel)(w, r)
	case r.URL.Path == "/link":
		http.Redirect(w, r, "https://a/file", http.StatusSeeOther)
	default:
		if fault == "slow" && !isProbe {
			time.Sleep(8 * time.Minute)
		}
		w.Header().Set(failover.NodesHeader, h.nodes)
		http.ServeContent(w, r, "a.json", time.Time{}, strings.NewReader("{}"))
	}
	resp := w.Result()
	if resp.Request = r; fault == "breaking" {
		resp.Body = io.NopCloser(io.MultiReader(io.LimitReader(resp.Body, 1), iotest.ErrReader(syscall.ECONNRESET)))
	}
	return resp, r.Context().Err()
}

func (h *hosts) client(t *testing.T, server string) *Client {
	c, err := New(Config{
		Server: server, Token: "secret", HTTPClient: &http.Client{Transport: h}, LearnNodes: true, NodesFile: h.file,
		AcceptsOlderServer: !h.checksLevels,
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// afterFirstCall returns hosts that an earlier process has called.
func afterFirstCall(t *testing.T, server, nodes string, faults map[string]string) *hosts {
	h := &hosts{nodes: nodes, file: filepath.Join(t.TempDir(), "nodes", "a.json")}
	if _, err := h.client(t, server).Version(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.faults, h.got = faults, nil
	return h
}

func TestChangeOfNode(t *testing.T) {
	for _, fault := range []string{"dead", "hanging", "cut off", "cut off while waiting", "breaking"} {
		synctest.Test(t, func(t *testing.T) {
			h := afterFirstCall(t, "https://a", "https://a https://blocked https://c",
				map[string]string{"a": fault, "blocked": "hanging"})
			dir, err := os.OpenRoot(t.TempDir())
			if err != nil {
				t.Fatal(err)
			}
			defer dir.Close()

			begun := time.Now()
			_, err = h.client(t, "https://a").Download(t.Context(), dir, Download{URL: "https://a/link", Name: "f", Size: 2})
			if data, _ := dir.ReadFile("f"); string(data) != "{}" || time.Since(begun) > 10*time.Second {
				t.Errorf("%s: %q after %v: %v", fault, data, time.Since(begun), err)
			}
			if got := strings.Join(h.got, " "); !strings.HasSuffix(got, "c c") {
				t.Errorf("%s: the token went to %s", fault, got)
			}

			if got := h.client(t, "https://a").servers.Current(); got != "https://c" {
				t.Errorf("%s: the next process begins with %s", fault, got)
			}
			time.Sleep(time.Hour)
			if got := h.client(t, "https://a").servers.Current(); got != "https://a" {
				t.Errorf("%s: a much later process begins with %s", fault, got)
			}
		})
	}
}

// A server gives up on a command after as many seconds as the client allows for all its tries.
func TestLateRefusalIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := afterFirstCall(t, "https://a", "", map[string]string{"a": "busy"})
		_, err := h.client(t, "https://a").Version(t.Context())
		if len(h.got) != 2 || !IsTemporary(err) {
			t.Errorf("got %d requests and the error %v, want 2 requests and the server's refusal", len(h.got), err)
		}
	})
}

func TestUnsafeCallIsSentOnce(t *testing.T) {
	for fault, want := range map[string]string{"dead": "b", "hanging": "b", "cut off": "b", "breaking": "a"} {
		synctest.Test(t, func(t *testing.T) {
			h := afterFirstCall(t, "https://a", "https://a https://b", map[string]string{"a": fault})
			_, err := h.client(t, "https://a").AddSite(t.Context(), AddSite{Name: "brest"})
			if !slices.Equal(h.got, []string{want}) || (err == nil) != (want == "b") {
				t.Errorf("%s: sent to %v: %v", fault, h.got, err)
			}
		})
	}
}

func TestNodesThatGetNoToken(t *testing.T) {
	for server, nodes := range map[string]string{
		"https://a": "http://b https://foreign", "http://a": "http://127.0.0.1", "http://localhost": "http://b",
	} {
		synctest.Test(t, func(t *testing.T) {
			h := afterFirstCall(t, server, nodes, map[string]string{"a": "dead", "localhost": "dead", "foreign": "foreign"})
			if _, err := h.client(t, server).Version(t.Context()); err == nil || len(h.got) > 0 {
				t.Errorf("%s: sent to %v: %v", server, h.got, err)
			}
		})
	}
}

func TestRemovedNodeIsForgotten(t *testing.T) {
	h := afterFirstCall(t, "https://a", "https://a https://b", nil)
	h.nodes = "https://a"
	_, err := h.client(t, "https://a").Version(t.Context())
	if all := h.client(t, "https://a").servers.All(); len(all) != 1 {
		t.Error(all, err)
	}
}

func TestSlowChangesOfCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := afterFirstCall(t, "https://a", "https://a https://b", map[string]string{"a": "slow"})
		c := h.client(t, "https://a")
		_, err := c.CompareStates(t.Context())
		if err = errors.Join(err, c.RemoveNode(t.Context(), "b", false)); err != nil || len(h.got) != 2 {
			t.Errorf("sent to %v: %v", h.got, err)
		}
	})
}
