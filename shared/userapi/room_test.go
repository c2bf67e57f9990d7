package userapi

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// refusal answers as a coordinator does.
func refusal(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", ProblemType)
		w.Header().Set("Connection", "close")
		if status == http.StatusServiceUnavailable {
			w.Header().Set("Retry-After", "1")
		}
		w.WriteHeader(status)
		io.WriteString(w, `{"type":"about:blank","code":"`+code+`","detail":"the reason; try again later"}`)
	}
}

// inTurn answers with one handler after the other, and then stays with the last.
func inTurn(handlers ...http.HandlerFunc) http.HandlerFunc {
	var calls atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) { handlers[min(int(calls.Add(1)), len(handlers))-1](w, r) }
}

func TestDoubtOnlyIfTheJobMayExist(t *testing.T) {
	t.Parallel()
	broken := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	ofProxy := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(503) }
	for name, c := range map[string]struct {
		answers []http.HandlerFunc
		want    bool
	}{
		"busy":              {[]http.HandlerFunc{refusal(503, "busy")}, false},
		"too large":         {[]http.HandlerFunc{refusal(413, "too-large")}, false},
		"no storage":        {[]http.HandlerFunc{refusal(507, "")}, false},
		"unknown":           {[]http.HandlerFunc{refusal(503, "unknown")}, true},
		"internal":          {[]http.HandlerFunc{refusal(500, "internal")}, true},
		"503 of a proxy":    {[]http.HandlerFunc{ofProxy}, true},
		"broken, then busy": {[]http.HandlerFunc{broken, broken, refusal(503, "busy")}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := serve(t, map[string]http.HandlerFunc{
				"POST /rest/fold": inTurn(c.answers...), "POST /api/v1/sweeps": inTurn(c.answers...),
			})
			client.retryFor = defaultRetryFor / 10

			_, err := client.Submit(t.Context(), Submission{Definition: "fold"})
			if err == nil || errors.Is(err, ErrInDoubt) != c.want {
				t.Errorf("a job: %v, in doubt: %t; want an error, in doubt: %t", err, errors.Is(err, ErrInDoubt), c.want)
			}
			_, err = client.SubmitSweep(t.Context(), SubmitSweep{Definition: "fold"})
			if err == nil || errors.Is(err, ErrInDoubt) != c.want {
				t.Errorf("a sweep: %v, in doubt: %t; want an error, in doubt: %t", err, errors.Is(err, ErrInDoubt), c.want)
			}
		})
	}
}

type countedZeros struct{ bytes atomic.Int64 }

func (z *countedZeros) ReadAt(p []byte, _ int64) (int, error) {
	z.bytes.Add(int64(len(p)))
	clear(p)
	return len(p), nil
}

func TestSubmitWaitsForRoom(t *testing.T) {
	t.Parallel()
	accept := func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		http.Redirect(w, r, "/rest/fold/"+jobA, http.StatusSeeOther)
	}
	c := serve(t, map[string]http.HandlerFunc{"POST /rest/fold": inTurn(refusal(503, CodeNoRoom), refusal(503, CodeNoRoom), accept)})
	var said []string
	c.retryFor, c.onWait = 1, func(text string) { said = append(said, text) }

	file := new(countedZeros)
	made, err := c.Submit(t.Context(), Submission{
		Definition: "fold", Uploads: []Upload{{Input: "a", FileName: "a", Content: file, Size: askFirstFrom}},
	})
	if err != nil || made.ID != jobA {
		t.Fatalf("got %+v, %v; want the job after two refusals", made, err)
	}
	if diff := cmp.Diff([]string{"the reason"}, said); diff != "" {
		t.Errorf("the reasons for the wait (-want +got):\n%s", diff)
	}
	if read := file.bytes.Load(); read != askFirstFrom {
		t.Errorf("%d bytes of the file were read, want %d: it is sent only when there is room", read, askFirstFrom)
	}
}

func TestPieceThatCanNeverFit(t *testing.T) {
	t.Parallel()
	upload := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"id":"u","state":"receiving"}`)
	}
	c := serve(t, map[string]http.HandlerFunc{
		"POST /api/v1/uploads": upload, "GET /api/v1/uploads/u": upload,
		"PATCH /api/v1/uploads/u": inTurn(refusal(503, CodeNoRoom), refusal(503, CodeNoRoom), refusal(413, "too-large")),
	})

	_, err := c.Upload(t.Context(), Upload{FileName: "a", Content: strings.NewReader("abc"), Size: 3}, UploadOptions{Outage: 1})
	if !hasCode(err, "too-large") || errors.Is(err, ErrInterrupted) {
		t.Errorf("got %v; want a wait for room beyond the outage, and then too-large without ErrInterrupted", err)
	}
}
