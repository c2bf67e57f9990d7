// Package audit writes what ran at a site, for whom, and by which rule of the policy: one line of JSON for each lease
// that is accepted or refused, each submit and each end. Administrators write scripts against this format, so fields
// are only added. It is documented under "Audit" in docs/reference/agent-command-line.md.
//
// Problems of the disk never stop a job or the agent. The lines that could not be written are counted, and the next
// line reports their number.
package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"
)

const (
	maxSize  = 16 << 20 // bytes of a file; then the next one begins
	oldFiles = 4        // how many earlier files are kept
)

// Kind is what happened.
type Kind string

// The kinds of events.
const (
	Accepted  Kind = "accepted"  // a rule of the policy allows the job
	Refused   Kind = "refused"   // the policy does not allow the job, or the site cannot run it; see Reason
	Submitted Kind = "submitted" // the batch system has the job
	Ended     Kind = "ended"     // the code has ended, or will never start
	Lost      Kind = "lost"      // lines are missing here, because the disk was full; see Count

	Installing Kind = "installing" // the installer of the code's packages, which runs their scripts, was started
)

// Event is one line of the file. The caller sets what it knows; empty fields are left out.
type Event struct {
	Time       time.Time `json:"time"` // set by Log
	Event      Kind      `json:"event"`
	Job        string    `json:"job,omitempty"`
	Epoch      uint64    `json:"epoch,omitempty"` // number of the attempt, from 1
	Owner      string    `json:"owner,omitempty"`
	Definition string    `json:"definition,omitempty"`
	Version    string    `json:"version,omitempty"`
	Digest     string    `json:"digest,omitempty"`    // of the definition, as computed here
	Rule       int       `json:"rule,omitempty"`      // number of the rule in policy.toml, from 1
	Arguments  []string  `json:"arguments,omitempty"` // command line of the code; it must not contain secrets
	Reason     string    `json:"reason,omitempty"`    // for people: why the job was refused or has ended
	BatchID    string    `json:"batchId,omitempty"`

	Cause       string  `json:"cause,omitempty"`    // of the end, as in batch.Cause, such as "exited"
	ExitCode    *int    `json:"exitCode,omitempty"` // nil: the code did not end by itself
	Signal      int     `json:"signal,omitempty"`   // that ended the code
	CPUSeconds  float64 `json:"cpuSeconds,omitempty"`
	WallSeconds float64 `json:"wallSeconds,omitempty"`

	Count int `json:"count,omitempty"` // of missing lines
}

// Log is the audit file. A nil Log writes nothing.
type Log struct {
	path    string
	logger  *slog.Logger
	maxSize int64

	mu     sync.Mutex
	file   *os.File // nil: it cannot be opened
	size   int64
	lost   int  // lines since the last one that was written
	closed bool // later events are dropped
}

// Open opens the audit file at path, which only its account can read. If that fails, each event tries again.
func Open(path string, logger *slog.Logger) *Log {
	l := &Log{path: path, logger: logger, maxSize: maxSize}
	if err := l.open(); err != nil {
		logger.Error("cannot open the audit file; jobs run anyway", "error", err)
	}
	return l
}

// Accepted writes that a lease was accepted.
func (l *Log) Accepted(e Event) { l.add(Accepted, e) }

// Refused writes that a lease was refused.
func (l *Log) Refused(e Event) { l.add(Refused, e) }

// Submitted writes that the batch system has a job.
func (l *Log) Submitted(e Event) { l.add(Submitted, e) }

// Installing writes that a job has started an installation.
func (l *Log) Installing(e Event) { l.add(Installing, e) }

// Ended writes that an attempt has ended.
func (l *Log) Ended(e Event) { l.add(Ended, e) }

// Close closes the file.
func (l *Log) Close() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	return l.closeFile()
}

func (l *Log) closeFile() error {
	if l.file == nil {
		return nil
	}
	err := l.file.Close()
	l.file = nil
	return err
}

func (l *Log) add(kind Kind, e Event) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}

	e.Event, e.Time = kind, time.Now().UTC()
	if err := l.write(e); err != nil {
		if l.lost == 0 { // once for each outage
			l.logger.Error("cannot write to the audit file; jobs run anyway", "error", err)
		}
		l.lost++
		return
	}
	l.lost = 0
}

// write writes an event, after the number of those that are missing.
func (l *Log) write(e Event) error {
	var text []byte
	if l.lost > 0 {
		missing, err := json.Marshal(Event{Time: e.Time, Event: Lost, Count: l.lost})
		if err != nil {
			return err
		}
		text = append(missing, '\n')
	}
	line, err := json.Marshal(e)
	if err != nil {
		return fmt.Errorf("encode the event: %w", err)
	}
	text = append(append(text, line...), '\n')

	if l.file != nil && l.size > 0 && l.size+int64(len(text)) > l.maxSize {
		if err := l.rotate(); err != nil {
			return err
		}
	}
	if err := l.open(); err != nil {
		return err
	}
	if _, err := l.file.Write(text); err != nil {
		return errors.Join(err, l.file.Truncate(l.size)) // no part of a line remains
	}
	l.size += int64(len(text))
	return nil
}

// open opens the file, unless it is open. It ends a line that a power cut has left incomplete.
func (l *Log) open() error {
	if l.file != nil {
		return nil
	}
	f, err := os.OpenFile(l.path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}

	l.size = info.Size()
	last := make([]byte, 1)
	if l.size > 0 {
		if _, err := f.ReadAt(last, l.size-1); err != nil {
			return errors.Join(err, f.Close())
		}
		if last[0] != '\n' {
			if _, err := f.WriteString("\n"); err != nil {
				return errors.Join(err, f.Close())
			}
			l.size++
		}
	}
	l.file = f
	return nil
}

// rotate renames the files: audit.jsonl becomes audit.jsonl.1, and so on. The oldest one is replaced.
func (l *Log) rotate() error {
	for i := oldFiles; i > 0; i-- {
		err := os.Rename(l.numbered(i-1), l.numbered(i))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("begin a new file in %s: %w", filepath.Dir(l.path), err)
		}
	}
	return l.closeFile()
}

func (l *Log) numbered(i int) string {
	if i == 0 {
		return l.path
	}
	return l.path + "." + strconv.Itoa(i)
}
