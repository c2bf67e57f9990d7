package inplace

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"consort/agent/journal/wal"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// Numbers is the store of the one-time numbers with which jobs have started in place. Real scripts begin by removing
// their old outputs, so a coordinator must not be able to repeat a signed request.
//
// The store is one file, and its id follows from its first line. So no entry can be lost without the id, and the agent
// refuses all requests for another id. The file is opened at its first use: other jobs run even if it is damaged.
type Numbers struct {
	Path string

	mu     sync.Mutex
	log    *wal.Log
	secret string
	used   map[string]use

	completed map[string]int // rows, by their number
}

// Start is the claim of one attempt to the number of its row.
type Start struct {
	Number  string             `json:"number,omitempty"`
	Row     string             `json:"row"` // a hash of the number and the request
	Round   int                `json:"round"`
	Attempt siteapi.AttemptRef `json:"attempt,omitzero"`
	Token   string             `json:"token,omitempty"` // random, because a coordinator can send the same attempt again
}

// use is a line of the store. The last line of a row counts.
type use struct {
	Start
	HasCompleted bool   `json:"completed,omitempty"`
	Put          string `json:"put,omitempty"`   // if Row stands for a path: the SHA-256 of the file that --with has put there
	Array        string `json:"array,omitempty"` // if Row stands for a sweep: the id of its first array in Slurm
}

// NewStart returns a claim for a job with the hash of script.Request.
func NewStart(place *definition.InPlace, request string, attempt siteapi.AttemptRef) *Start {
	return &Start{
		Number: place.Number, Row: shortHash(place.Number + " " + request), Round: place.Round, Attempt: attempt, Token: rand.Text(),
	}
}

func shortHash(text string) string { return filelist.Hash([]byte(text))[:32] }

// ErrRefused means that a request must never start.
var ErrRefused = errors.New("a job that runs in place can start only once")

// locked calls do with the open store.
func (n *Numbers) locked(do func() error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.open(); err != nil {
		return fmt.Errorf("the record of the jobs that have run in place: %v", err)
	}
	return do()
}

func (n *Numbers) open() (err error) {
	if n.log != nil {
		return nil
	}

	if isRestored(n.Path) {
		if err := os.Remove(n.Path); err != nil {
			return err
		}
	}

	n.secret = ""
	n.used = map[string]use{}
	n.completed = map[string]int{}
	n.log, _, err = wal.Open(n.Path, n.apply)
	if errors.Is(err, wal.ErrCorrupt) || errors.Is(err, wal.ErrNotALog) {
		return fmt.Errorf("%w; remove that file, and submit the waiting jobs again", err)
	}
	if err != nil || n.secret != "" {
		return err
	}
	return n.write([]byte(rand.Text()))
}

// isRestored reports whether a file has got its modification time from a backup or a copy. It may lack entries then.
func isRestored(path string) bool {
	var s unix.Stat_t
	return unix.Stat(path, &s) == nil && time.Duration(s.Ctim.Nano()-s.Mtim.Nano()) > 2*time.Second
}

func (n *Numbers) apply(line []byte) error {
	if n.secret == "" {
		n.secret = string(line)
		return nil
	}
	var u use
	err := json.Unmarshal(line, &u)
	if u.HasCompleted && !n.used[u.Row].HasCompleted {
		n.completed[u.Number]++
	}
	n.used[u.Row] = u
	return err
}

// write returns when lines are on disk. After an error, only the file knows which of them count.
func (n *Numbers) write(lines ...[]byte) error {
	err := n.log.Append(lines...)
	if err == nil {
		err = n.log.Sync()
	}
	if err != nil {
		_ = n.log.Close() // the first error is the cause
		n.log = nil
		return fmt.Errorf("write %s: %v", n.Path, err)
	}
	for _, line := range lines {
		err = errors.Join(err, n.apply(line))
	}
	return err
}

func (n *Numbers) record(uses ...use) error {
	var lines [][]byte
	for _, u := range uses {
		line, _ := json.Marshal(u) // it has only texts and numbers
		lines = append(lines, line)
	}
	return n.write(lines...)
}

// Close closes the file.
func (n *Numbers) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	log := n.log
	n.log = nil
	if log == nil {
		return nil
	}
	return log.Close()
}

func (n *Numbers) id() string { return shortHash(n.secret) }

func (n *Numbers) proof(r definition.Receipt) string {
	mac := hmac.New(sha256.New, []byte(n.secret))
	fmt.Fprintf(mac, "%x %x %x", r.Question, r.Path, r.SHA256)
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// Claim uses up the number of a row, or returns ErrRefused. An attempt can repeat its own claim. After any other error,
// the caller tries again. mayRun reports whether the code of an attempt can still be running.
func (n *Numbers) Claim(place *definition.InPlace, s Start, mayRun func(siteapi.AttemptRef) bool) error {
	return n.locked(func() error {
		if err := n.refusal(place, s); err != nil {
			return err
		}

		earlier, isUsed := n.used[s.Row]
		switch {
		case !isUsed:
		case earlier.Token == s.Token:
			return nil
		case earlier.Attempt != s.Attempt && mayRun(earlier.Attempt):
			return fmt.Errorf("job %s of the same row has not ended yet", earlier.Attempt.Job)
		}
		return n.record(use{Start: s})
	})
}

// Check returns the ErrRefused that Claim would return now, and uses up nothing.
func (n *Numbers) Check(place *definition.InPlace, s Start) error {
	return n.locked(func() error { return n.refusal(place, s) })
}

func (n *Numbers) refusal(place *definition.InPlace, s Start) error {
	earlier, isUsed := n.used[s.Row]
	isSameJob := earlier.Attempt.Job == s.Attempt.Job

	switch r := place.Receipt; {
	case place.Store != n.id():
		return fmt.Errorf("%w, and the site has lost its record of such jobs since this job was submitted, "+
			"for example after a restore or a chmod of its state directory", ErrRefused)
	case r != nil && !hmac.Equal([]byte(r.Proof), []byte(n.proof(*r))):
		return fmt.Errorf("%w, and only with the site's own copy of the script %s; but when consort read that "+
			"script to submit the job, it received different content", ErrRefused, r.Path)
	case !isUsed:
	case earlier.HasCompleted && isSameJob:
		return fmt.Errorf("%w, and this job has already run and completed; the server has no record of that run, "+
			"for example because it was restored from a backup", ErrRefused)
	case earlier.HasCompleted:
		return fmt.Errorf("%w, and this request has already completed as job %s", ErrRefused, earlier.Attempt.Job)
	case earlier.Token == s.Token:
	case earlier.Round >= s.Round:
		return fmt.Errorf("%w, and this request has already been used to start a job", ErrRefused)
	}
	return nil
}

// HasClaim reports whether an attempt has used a number.
func (n *Numbers) HasClaim(attempt siteapi.AttemptRef) (found bool) {
	_ = n.locked(func() error { // without the store, nothing starts in place anyway
		for _, u := range n.used {
			found = found || u.Attempt == attempt
		}
		return nil
	})
	return found
}

// Complete records that the code has succeeded. No later round starts that row.
func (n *Numbers) Complete(s Start) error { return n.replace(s, use{Start: s, HasCompleted: true}) }

// Completed returns how many rows of a number have completed.
func (n *Numbers) Completed(number string) (rows int) {
	_ = n.locked(func() error { // without the store, none is known to have completed
		rows = n.completed[number]
		return nil
	})
	return rows
}

// NoteArray records the id of an array in Slurm, unless its sweep has had an earlier one.
func (n *Numbers) NoteArray(sweep, id string) error {
	return n.locked(func() error {
		if n.used[arrayRow(sweep)].Array != "" {
			return nil
		}
		return n.record(use{Start: Start{Row: arrayRow(sweep)}, Array: id})
	})
}

// FirstArray returns what NoteArray has recorded, or "".
func (n *Numbers) FirstArray(sweep string) (id string, err error) {
	err = n.locked(func() error {
		id = n.used[arrayRow(sweep)].Array
		return nil
	})
	return id, err
}

func arrayRow(sweep string) string { return shortHash("array " + sweep) }

// Free gives the number back. The code must not have started, and must not be able to start.
func (n *Numbers) Free(s Start) error {
	return n.replace(s, use{Start: Start{Row: s.Row, Round: s.Round - 1}})
}

func (n *Numbers) replace(s Start, next use) error {
	return n.locked(func() error {
		if own := n.used[s.Row]; own.Token != s.Token || own.HasCompleted {
			return nil
		}
		return n.record(next)
	})
}
