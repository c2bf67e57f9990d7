package userapi

import (
	"errors"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
)

const versionRoute = "GET /api/v1/version"

func answerLevel(level uint32) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, Version{Version: "v", Level: level}) }
}

func TestFloor(t *testing.T) {
	for _, c := range []struct {
		name          string
		versions      []http.HandlerFunc // the answers to the requests for the level
		isRefused     bool
		wantAdditions int64
	}{
		{"no level", []http.HandlerFunc{answerLevel(0), answerLevel(0)}, true, 0},
		{"lower level", []http.HandlerFunc{answerLevel(NeededLevel - 1), answerLevel(NeededLevel - 1)}, true, 0},
		{"same level", []http.HandlerFunc{answerLevel(NeededLevel)}, false, 2},
		{"higher level", []http.HandlerFunc{answerLevel(NeededLevel + 1)}, false, 2},
		{"busy at first", []http.HandlerFunc{
			func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "busy", http.StatusServiceUnavailable) },
			answerLevel(NeededLevel),
		}, false, 2},
	} {
		var checks, additions nth
		client := serve(t, map[string]http.HandlerFunc{
			versionRoute: func(w http.ResponseWriter, r *http.Request) { c.versions[min(checks.next(), len(c.versions))-1](w, r) },
			"POST /api/v1/sites": func(w http.ResponseWriter, _ *http.Request) {
				additions.next()
				writeJSON(w, Invitation{})
			},
		})

		for range 2 {
			_, err := client.AddSite(t.Context(), AddSite{Name: "brest"}) // a call that must not be repeated
			_, isRefused := errors.AsType[*OlderServer](err)
			if isRefused != c.isRefused || !isRefused && err != nil {
				t.Errorf("%s: got the error %v, want a refusal: %t", c.name, err, c.isRefused)
			}
		}
		if checks.n.Load() != int64(len(c.versions)) || additions.n.Load() != c.wantAdditions {
			t.Errorf("%s: the server got %d checks and %d changes, want %d and %d",
				c.name, checks.n.Load(), additions.n.Load(), len(c.versions), c.wantAdditions)
		}
	}
}

func TestFloorAfterChangeOfNode(t *testing.T) {
	for fault, want := range map[string][]string{"": {"a", "a", "b", "b"}, "older": {"a", "a", "b"}} {
		synctest.Test(t, func(t *testing.T) {
			h := afterFirstCall(t, "https://a", "https://a https://b", map[string]string{"b": fault})
			h.checksLevels = true
			c := h.client(t, "https://a")
			if _, err := c.AddSite(t.Context(), AddSite{Name: "brest"}); err != nil {
				t.Fatal(err)
			}

			h.faults["a"] = "dead"
			_, err := c.AddSite(t.Context(), AddSite{Name: "lyon"})
			_, isRefused := errors.AsType[*OlderServer](err)
			if !slices.Equal(h.got, want) || isRefused != (fault == "older") {
				t.Errorf("second node %q: got requests at %v and the error %v, want requests at %v", fault, h.got, err, want)
			}
		})
	}
}
