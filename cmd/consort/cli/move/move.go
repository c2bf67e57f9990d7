// Package move brings an installation of OPUS to a running server, through the JSON API. It keeps no state of its own:
// each step asks the server what is there, so a move can be interrupted and repeated.
package move

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"consort/cmd/consort/cli/move/installation"
	"consort/shared/userapi"
)

// Config says what is moved, and where.
type Config struct {
	From *installation.Installation
	// To needs the token of an operator.
	To *userapi.Client
	// InputPrefix is for opus.ParseInputPrefix. If it is empty, the jobs of the installation decide.
	InputPrefix string
	// DryRun reads everything, and changes nothing on the server.
	DryRun bool
	// Progress gets a line for the user, many times a second, and from several goroutines.
	Progress func(text string)
	// Note gets what the operator should know about one code, account or job, as soon as it is known.
	Note func(Note)
}

// Note says what differs from OPUS, or why something was left out.
type Note struct {
	Kind    string `json:"kind"` // setting, code, user, application, job or file
	Name    string `json:"name"` // in OPUS
	Text    string `json:"text"`
	LeftOut bool   `json:"leftOut,omitempty"`
}

// Counts says what has happened to the things of one kind.
type Counts struct {
	Added    int `json:"added"`
	Replaced int `json:"replaced"`
	Kept     int `json:"kept"`    // they were on the server already
	Deleted  int `json:"deleted"` // on the server, after an earlier run
	LeftOut  int `json:"leftOut"`
}

// Summary is the result of a move.
type Summary struct {
	Versions     Counts `json:"versions"` // of codes, with drafts
	Users        Counts `json:"users"`
	Applications Counts `json:"applications"`
	Jobs         Counts `json:"jobs"`
	Stored       Stored `json:"stored"`
	// Files and Bytes count the inputs, results and logs of the jobs that were added or replaced.
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
	// MissingFiles are not in their jobs. ChangedFiles are, although they differ from their old hashes.
	MissingFiles int `json:"missingFiles"`
	ChangedFiles int `json:"changedFiles"`
	// IdleCallers had neither jobs nor roles, and got no account.
	IdleCallers int `json:"idleCallers"`
	// EndedTokens and DisabledUsers count what an earlier run had imported, and OPUS has replaced or deleted since.
	EndedTokens   int `json:"endedTokens"`
	DisabledUsers int `json:"disabledUsers"`

	// Current has NAME@VERSION of each code that users can run, and Restricted the names of those with an access rule.
	Current    []string `json:"current"`
	Restricted []string `json:"restricted"`
	// Invite has the users who had a password.
	Invite []string `json:"invite"`
	// DeletedInOpus has the ids here of the jobs that OPUS has deleted since an earlier run imported them.
	DeletedInOpus []string `json:"deletedInOpus"`
}

// Complete reports whether nothing was left out that a later run could bring.
func (s *Summary) Complete() bool {
	return s.Versions.LeftOut+s.Users.LeftOut+s.Applications.LeftOut+s.Jobs.LeftOut+s.Stored.LeftOut == 0
}

type mover struct {
	Config
	Summary
	source   string
	prefix   string // of input files, as in definition.Opus
	accounts []*installation.Account
	imported map[*installation.Account]bool // by an earlier run
	owners   map[installation.Login]string  // names on the server; empty for anonymous
	codes    map[string]*code               // by old name
	copies   []jobCopy                      // one for each job, in their order
	compared []*comparison                  // likewise; nil for a job that the server lacks
	stock    stock
	groups   map[string]userapi.Group
	rules    map[string]userapi.Access // by the name of the definition
	// applications has the names on the server of those that are there, by their tokens.
	applications map[string]string
}

// Run moves an installation. A damaged code, account or job is a note, not an error. The summary is never nil.
func Run(ctx context.Context, c Config) (*Summary, error) {
	m := &mover{Config: c, source: c.From.Settings.BaseURL, owners: map[installation.Login]string{}, stock: newStock(),
		Summary: Summary{Current: []string{}, Restricted: []string{}, Invite: []string{}, DeletedInOpus: []string{}}}
	for _, step := range []func(context.Context) error{m.checkServer, m.findPrefix, m.findCodes, m.readRights,
		m.moveUsers, m.moveCodes, m.moveApplications, m.restrictAll, m.limitJobs, m.findDeletedJobs, m.moveJobs,
		m.noteDefaults, m.takeStock} {
		if err := step(ctx); err != nil {
			return &m.Summary, err
		}
	}
	return &m.Summary, nil
}

// checkServer fails before anything has changed if the caller is no operator, or if the cluster is in an upgrade.
func (m *mover) checkServer(ctx context.Context) error {
	if _, err := m.To.CheckImport(ctx, m.source, []string{"0"}); err != nil || m.DryRun {
		return err
	}
	cluster, err := m.To.Cluster(ctx)
	if err == nil && cluster.Level < userapi.NeededLevel { // the server would refuse job after job
		return fmt.Errorf("an import needs feature level %d; see consort cluster upgrade", userapi.NeededLevel)
	}
	return err
}

func (m *mover) note(kind, name, format string, args ...any) {
	m.Note(Note{Kind: kind, Name: name, Text: fmt.Sprintf(format, args...)})
}

func (m *mover) leaveOut(counts *Counts, kind, name string, reason any) {
	counts.LeftOut++
	m.Note(Note{Kind: kind, Name: name, Text: fmt.Sprint(reason), LeftOut: true})
}

// record counts an answer of the server, and passes its notes on.
func (m *mover) record(counts *Counts, kind, name string, o userapi.ImportOutcome) {
	switch o.Outcome {
	case userapi.ImportAdded:
		counts.Added++
	case userapi.ImportReplaced:
		counts.Replaced++
	case userapi.ImportKept:
		counts.Kept++
	case userapi.ImportDeleted:
		counts.Deleted++
	default:
		counts.LeftOut++
	}
	for _, text := range o.Notes {
		m.Note(Note{Kind: kind, Name: name, Text: text, LeftOut: o.Outcome == userapi.ImportRefused})
	}
}

// isRefusal reports whether the server has refused one thing, and will take others.
func isRefusal(err error) bool {
	var p *userapi.Problem
	return errors.As(err, &p) && p.Status < http.StatusInternalServerError && !userapi.IsAuthError(err) &&
		!userapi.IsTemporary(err)
}
