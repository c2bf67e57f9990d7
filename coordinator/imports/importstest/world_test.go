package importstest

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

const source = "https://old.example.org"

var created = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)

// world is a coordinator, and an operator who imports.
type world struct {
	*coordtest.World
	operator *userapi.Client
	files    []userapi.ImportFile // that the next import sends
}

func newWorld(t *testing.T) *world {
	w := &world{World: coordtest.NewWorld(t)}
	w.operator = w.client(coordtest.Operator)
	return w
}

func (w *world) client(token string) *userapi.Client {
	c, err := userapi.New(userapi.Config{Server: w.URL, Token: token, HTTPClient: w.Client})
	w.must(err)
	return c
}

func (w *world) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

// file returns a file that the next import sends.
func (w *world) file(name, fileName, formerID, text string) userapi.ImportedFile {
	sum := auth.HashToken(text)
	w.files = append(w.files, userapi.ImportFile{SHA256: sum, Size: int64(len(text)), Open: func() (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(text)), nil
	}})
	return userapi.ImportedFile{Name: name, FileName: fileName, SHA256: sum, FormerID: formerID}
}

func job(formerID, phase string) userapi.ImportedJob {
	j := userapi.ImportedJob{FormerID: formerID, Definition: "trial@1.0.0", Owner: "alice", Phase: phase, Created: created}
	if phase != "PENDING" {
		j.Started, j.Ended = created, created.Add(time.Minute)
	}
	return j
}

// importJobs sends the files and imports the jobs. want has the words of their outcomes.
func (w *world) importJobs(want string, jobs ...userapi.ImportedJob) []userapi.ImportOutcome {
	w.T.Helper()
	w.must(w.operator.ImportFiles(w.T.Context(), w.files))
	w.files = nil
	outcomes, err := w.operator.ImportJobs(w.T.Context(), source, jobs)
	w.must(err)
	w.wantOutcomes(want, outcomes)
	return outcomes
}

func (w *world) wantOutcomes(want string, outcomes []userapi.ImportOutcome) {
	w.T.Helper()
	var got []string
	for _, o := range outcomes {
		got = append(got, o.Outcome)
	}
	if strings.Join(got, " ") != strings.TrimSpace(want) {
		w.T.Fatalf("the outcomes are %+v, want %s", outcomes, want)
	}
}

func (w *world) wantNote(o userapi.ImportOutcome, words ...string) {
	w.T.Helper()
	w.WantWords(strings.Join(o.Notes, "\n"), words...)
}

// read returns a text that alice can read.
func (w *world) read(path string) string {
	w.T.Helper()
	a := w.GetAs(coordtest.Alice, path)
	if a.Status == http.StatusSeeOther {
		a = w.GetAs(coordtest.Alice, a.Header.Get("Location"))
	}
	return w.Want(http.StatusOK, a).Text()
}

func (w *world) wantText(path, want string) {
	w.T.Helper()
	if got := w.read(path); got != want {
		w.T.Errorf("%s has %.100q, want %.100q", path, got, want)
	}
}
