package attemptstest

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/siteapi"
)

// TestEndIsAlwaysAccepted: what cannot be stored of a fail or close report is left out, and the job ends.
func TestEndIsAlwaysAccepted(t *testing.T) {
	w := newWorld(t)
	staged := func(outputs ...coordtest.Output) func(*coordtest.Attempt) siteapi.CloseRequest {
		return func(a *coordtest.Attempt) siteapi.CloseRequest {
			ready := a.StageOutputs(outputs...)
			return siteapi.CloseRequest{Parts: ready.Parts, Hash: ready.Hash}
		}
	}
	for name, spoil := range map[string]func(*coordtest.Attempt) siteapi.CloseRequest{
		"too many matches": staged(coordtest.MainOutput("a"), coordtest.Output{Output: "answer", Path: "b.txt"}),
		"unknown output":   staged(coordtest.Output{Output: "nothing", Path: "n"}),
		"missing manifest": func(*coordtest.Attempt) siteapi.CloseRequest { return siteapi.CloseRequest{Parts: 2} },
		"log without proof": func(*coordtest.Attempt) siteapi.CloseRequest {
			return siteapi.CloseRequest{Facts: siteapi.Facts{Logs: []siteapi.Log{{Name: "stderr", SHA256: sumOfNothing}}}}
		},
		"huge fragment": func(*coordtest.Attempt) siteapi.CloseRequest {
			return siteapi.CloseRequest{Fragment: &siteapi.Fragment{Payload: make([]byte, 2<<20)}}
		},
	} {
		for call, phase := range map[string]string{"/fail": "ERROR", "/close": "ABORTED"} {
			job, a := w.StartTrial()
			r := spoil(a)
			r.Facts.Logs = append(r.Facts.Logs, a.StoreLog("stdout", "printed"))
			var message any = siteapi.FailRequest{
				Class: "user", Message: "the cause", Parts: r.Parts, Hash: r.Hash, Facts: r.Facts, Fragment: r.Fragment,
			}
			if call == "/close" {
				w.Post(job+"/phase", "PHASE", "ABORT")
				message = r
			}
			for range 2 { // as after a lost answer
				if status, e := w.Site.Call(a.Path()+call, message, nil); e != nil {
					t.Fatalf("%s with %s: %d %+v, want it accepted", call, name, status, e)
				}
			}
			w.WantPhase(job, phase)
			if got := w.Get(job + "/stdout").Text(); got != "printed" {
				t.Errorf("%s with %s: the log is %q, want it kept", call, name, got)
			}
		}
	}
}

// TestBadNameIsFinal: an agent repeats a request after a 500, but fails the job after a 400.
func TestBadNameIsFinal(t *testing.T) {
	w := newWorld(t)
	_, a := w.StartTrial()
	for _, name := range []string{"flux.txt\r", "\u0089toile.txt", "a\nb", strings.Repeat("a/", 40) + "b"} {
		status, e := w.Site.Call(a.Path()+"/offsets", siteapi.OffsetRequest{Paths: []string{"good.txt", name}}, nil)
		if status != http.StatusBadRequest || !strings.Contains(e.Message, "the name of output") {
			t.Errorf("offset of %q: %d %+v, want 400 with the name", name, status, e)
		}
	}
}

// TestPiecesNeedProofs: a site cannot make a log of somebody else's file by naming it as a piece.
func TestPiecesNeedProofs(t *testing.T) {
	w := newWorld(t)
	_, other := w.StartTrial()
	_, a := w.StartTrial()
	own, foreign := a.StoreLog(siteapi.LogPiece, "mine"), other.StoreLog(siteapi.LogPiece, "theirs")
	for want, pieces := range map[int][]siteapi.Log{http.StatusOK: {own, own}, http.StatusBadRequest: {own, foreign}} {
		list, err := json.Marshal(pieces)
		if err != nil {
			t.Fatal(err)
		}
		w.Want(want, w.Do(coordtest.Request{
			Method: "PUT", Path: a.Path() + "/logs/stdout", Token: w.Site.Token(), Body: bytes.NewReader(list),
			Header: http.Header{"Content-Encoding": {siteapi.EncodingPieces}},
		}))
	}
}

func TestCompressedPoll(t *testing.T) {
	w := newWorld(t)
	unknown := siteapi.AttemptInfo{Job: "j" + strings.Repeat("0", 26), Epoch: 1}
	var body bytes.Buffer
	packed := gzip.NewWriter(&body)
	if err := errors.Join(json.NewEncoder(packed).Encode(w.Site.PollRequest(0, 0, unknown)), packed.Close()); err != nil {
		t.Fatal(err)
	}
	answer := w.Want(http.StatusOK, w.Do(coordtest.Request{
		Method: "POST", Path: siteapi.PollPath, Token: w.Site.Token(), Body: &body,
		Header: http.Header{"Content-Encoding": {"gzip"}},
	}))
	w.WantWords(answer.Text(), "forget", unknown.Job)
}
