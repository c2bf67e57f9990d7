package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/shared/userapi"
)

// slowLine answers each request after a second. Under synctest, the seconds count the round trips.
type slowLine struct{ http.Handler }

func (l slowLine) RoundTrip(r *http.Request) (*http.Response, error) {
	<-time.After(time.Second)
	answer := httptest.NewRecorder()
	l.ServeHTTP(answer, r)
	response := answer.Result()
	response.Request = r
	return response, nil
}

// sweepServer has the sweep "s". Each row has a collection, and up to three other results, so that rows overtake each
// other. The content of a file is its local path.
func sweepServer(rows int) (_ http.Handler, paths []string) {
	const files = "http://127.0.0.1/file/"
	var list userapi.SweepRows
	for n := range rows {
		row := userapi.SweepRow{Name: fmt.Sprint(n), Job: fmt.Sprint(n), Phase: "COMPLETED"}
		for _, id := range []string{"a", "b", "c"}[n%4:] {
			path := row.Name + "/" + id
			row.Results = append(row.Results, userapi.Result{ID: id, URL: files + path, SHA256: sha(path), Size: int64(len(path))})
			paths = append(paths, path)
		}
		row.Results = append(row.Results, userapi.Result{ID: "files", Collection: true})
		paths = append(paths, row.Name+"/files/x")
		list.Rows = append(list.Rows, row)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/sweeps/s", func(w http.ResponseWriter, _ *http.Request) { reply(w, userapi.Sweep{Name: "s"}) })
	mux.HandleFunc("/api/v1/sweeps/s/rows", func(w http.ResponseWriter, _ *http.Request) { reply(w, list) })
	mux.HandleFunc("/api/v1/jobs/{id}/results/files/members", func(w http.ResponseWriter, r *http.Request) {
		path := r.PathValue("id") + "/files/x"
		member := userapi.Member{Path: "x", URL: files + path, SHA256: sha(path), Size: int64(len(path))}
		reply(w, userapi.MemberList{Members: []userapi.Member{member}})
	})
	mux.HandleFunc("/file/{path...}", func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.PathValue("path")) })
	return mux, paths
}

func TestRoundTripsOfSweepResults(t *testing.T) {
	const rows = 200
	server, paths := sweepServer(rows)
	dir := t.TempDir()
	var want strings.Builder
	for _, path := range paths {
		fmt.Fprintln(&want, filepath.Join(dir, path))
	}

	synctest.Test(t, func(t *testing.T) {
		c, err := userapi.New(userapi.Config{
			Server: "http://127.0.0.1", HTTPClient: &http.Client{Transport: slowLine{server}}, AcceptsOlderServer: true,
		})
		if err != nil {
			t.Fatal(err)
		}
		for call, limit := range []int{8 + rows/2, 8 + rows/8} { // the second call finds all files
			var out bytes.Buffer
			app := &App{Out: &out, Err: io.Discard, Getenv: func(string) string { return "" }}
			start := time.Now()
			err := app.getSweepResults(t.Context(), c, "s", nil, nil, &getFlags{dir: dir}, false)
			if trips := int(time.Since(start).Seconds()); err != nil || trips > limit {
				t.Errorf("call %d: %d round trips and error %v, want at most %d and none", call+1, trips, err, limit)
			}
			if diff := cmp.Diff(want.String(), out.String()); diff != "" {
				t.Errorf("call %d: printed paths (-want +got):\n%s", call+1, diff)
			}
		}
	})

	tree := readTree(t, dir)
	for _, path := range paths {
		if tree[path] != path {
			t.Errorf("%s contains %q, want its path", path, tree[path])
		}
	}
}

func TestFailedFetchStopsOnlyLaterJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		earlier := errors.New("job 1 fails last")
		errs := map[int]error{1: earlier, 2: errors.New("job 2 fails first")}
		var reported []int
		err := fetchInParallel(t.Context(), 100, func(ctx context.Context, i int, report inTurn) error {
			takes := time.Hour
			if i < 4 {
				takes = time.Duration(4-i) * time.Second
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(takes):
				report(func() { reported = append(reported, i) })
				return errs[i]
			}
		})
		if want := []int{0, 1, 2, 3}; !errors.Is(err, earlier) || !slices.Equal(reported, want) {
			t.Errorf("got the error %q and reports of %v, want %q and %v", err, reported, earlier, want)
		}
	})
}
