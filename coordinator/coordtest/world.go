package coordtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator"
	"consort/shared/siteapi"
	"consort/shared/testenv"
	"consort/shared/userapi"
)

// World is a coordinator with TestDefinitions and a site named paris.
type World struct {
	*Node
	T    *testing.T
	Site *Site
	dir  string
}

// NewWorld starts a World. The test ends it.
func NewWorld(t *testing.T, change ...func(*coordinator.Config)) *World {
	w := &World{T: t}
	change = append(
		[]func(*coordinator.Config){WithTestDefinitions, func(c *coordinator.Config) { w.dir = c.Dir }}, change...,
	)
	w.Node = New(t, change...)
	w.Site = w.AddSite("paris")
	return w
}

// AddUser adds a user who logs in by a password.
func (w *World) AddUser(name, password string) {
	w.T.Helper()
	add := Request{Method: "POST", Token: Operator, Type: "application/json"}
	add.Path, add.Body = "/api/v1/users", strings.NewReader(fmt.Sprintf(`{"name": %q}`, name))
	w.Want(http.StatusCreated, w.Do(add))
	add.Path, add.Body = "/api/v1/users/"+name+"/invitation", nil
	var invitation userapi.UserInvitation
	if err := json.Unmarshal(w.Want(http.StatusCreated, w.Do(add)).Body, &invitation); err != nil {
		w.T.Fatal(err)
	}

	_, key, _ := strings.Cut(invitation.Link, "key=")
	w.Want(http.StatusSeeOther, w.Do(Form("/password", "key", key, "password", password, "again", password)))
}

// Want fails the test if an answer has another status.
func (w *World) Want(status int, a *Answer) *Answer {
	w.T.Helper()
	if a.Status != status {
		w.T.Fatalf("status %d, want %d: %.500s", a.Status, status, a.Text())
	}
	return a
}

// PostAs sends a form as the user of token, and checks the status of the answer.
func (w *World) PostAs(token, path string, status int, pairs ...string) *Answer {
	w.T.Helper()
	r := Form(path, pairs...)
	r.Token = token
	return w.Want(status, w.Do(r))
}

// CreateAs creates a job as the user of token, and returns its URL.
func (w *World) CreateAs(token, definition string, pairs ...string) string {
	w.T.Helper()
	return w.PostAs(token, "/rest/"+definition, http.StatusSeeOther, pairs...).Header.Get("Location")
}

// GetAs reads a page as the user of token.
func (w *World) GetAs(token, path string) *Answer {
	w.T.Helper()
	return w.Do(Request{Method: http.MethodGet, Path: path, Token: token})
}

// Run creates a job that is queued at once, and returns its URL.
func (w *World) Run(definition string, pairs ...string) string {
	w.T.Helper()
	return w.Create(definition, append(pairs, "PHASE", "RUN")...)
}

// TakeLeaseOf takes the next lease, which must be that of a job.
func (w *World) TakeLeaseOf(job string) *Attempt {
	w.T.Helper()
	a := w.Site.TakeLease()
	if a.Job != JobID(job) {
		w.T.Fatalf("lease of %s, want %s", a.Job, job)
	}
	return a
}

// StartTrial creates a job whose code runs, and returns it with its attempt.
func (w *World) StartTrial() (string, *Attempt) {
	w.T.Helper()
	job := w.Run("trial")
	a := w.TakeLeaseOf(job)
	a.Report("running")
	return job, a
}

// WantPhase checks the phase of a job.
func (w *World) WantPhase(job, phase string) {
	w.T.Helper()
	if got := w.View(job).Phase; got != phase {
		w.T.Errorf("phase %s, want %s", got, phase)
	}
}

// WaitPhase waits until a job has a phase.
func (w *World) WaitPhase(job, phase string) {
	w.T.Helper()
	testenv.WaitFor(w.T, "phase "+phase, func() bool { return w.View(job).Phase == phase })
}

// WantReason checks that the reason of a job's phase contains the words.
func (w *World) WantReason(job string, words ...string) {
	w.T.Helper()
	w.WantWords(w.View(job).Reason, words...)
}

// WantWords checks that a text contains the words.
func (w *World) WantWords(text string, words ...string) {
	w.T.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			w.T.Errorf("%q does not contain %q", text, word)
		}
	}
}

// OnDisk reports whether any file of the content store contains the text.
func (w *World) OnDisk(text string) bool {
	w.T.Helper()
	found := false
	err := filepath.WalkDir(filepath.Join(w.dir, "content"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return nil // removed meanwhile
		}
		data, err := os.ReadFile(path)
		found = found || err == nil && bytes.Contains(data, []byte(text))
		return nil
	})
	if err != nil {
		w.T.Fatal(err)
	}
	return found
}

// SendPoll sends a poll and returns the answer.
func (w *World) SendPoll(s *Site, r siteapi.PollRequest) *siteapi.PollResponse {
	w.T.Helper()
	answer := new(siteapi.PollResponse)
	if status, e := s.Call(siteapi.PollPath, r, answer); e != nil {
		w.T.Fatalf("%d %+v", status, e)
	}
	return answer
}

// PollAnswer is the answer to a held poll.
type PollAnswer struct {
	siteapi.PollResponse
	Refused string // status and code of an error
}

// HoldPoll opens a poll that is held, and returns when the scheduler can use its offer.
func (w *World) HoldPoll(s *Site, r siteapi.PollRequest) <-chan *PollAnswer {
	w.T.Helper()
	answer := make(chan *PollAnswer, 1)
	go func() {
		got := new(PollAnswer)
		if status, e := s.Call(siteapi.PollPath, r, &got.PollResponse); e != nil {
			got.Refused = fmt.Sprint(status, " ", e.Code)
		}
		answer <- got
	}()
	testenv.WaitFor(w.T, "the poll is held", func() bool {
		var sites struct {
			Sites []struct {
				Name  string
				Slots int
				State string
			}
		}
		w.JSON(Operator, "/sites", &sites)
		for _, site := range sites.Sites {
			if site.Name == s.Site && site.State == "online" && site.Slots == r.Total.Slots {
				return true
			}
		}
		return false
	})
	return answer
}
