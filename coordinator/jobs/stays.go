package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/coordinator/attempts"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/filelist"
	"consort/shared/uws"
)

// Errors about a result that has stayed at its site. A StayError wraps one of them.
var (
	ErrAtSite   = errors.New("the result is at its site")
	ErrOnItsWay = errors.New("the result is on its way")
	ErrLost     = errors.New("the result is lost")
)

var errNoTransfers = fmt.Errorf("%w, and this link does not allow transfers from the site; ask the owner of the job to "+
	"download the result once, or to give you a link that allows transfers", ErrAtSite)

type onlyLooking struct{}

// OnlyLooking returns the context of a request that asks about files without reading them. It never has one sent.
func OnlyLooking(ctx context.Context) context.Context {
	return context.WithValue(ctx, onlyLooking{}, true)
}

// fetchWait is how long a download waits for a result that its site sends.
const fetchWait = 10 * time.Second

// StayError means that the coordinators do not have a result. Its text is for users.
type StayError struct {
	state.Staying
	progress string // see attempts.Progress.OfStay
}

func (e *StayError) Error() string {
	text := fmt.Sprintf("result %s of job %s %s", e.Output, e.Job, e.Text())
	if e.Wanted {
		text += e.progress + "; try again later"
	}
	return text
}

// Unwrap returns ErrAtSite, ErrOnItsWay or ErrLost.
func (e *StayError) Unwrap() error {
	switch {
	case e.IsGone():
		return ErrLost
	case e.Wanted:
		return ErrOnItsWay
	}
	return ErrAtSite
}

// Unsent returns those of some results of a job that have stayed at their site, and that the coordinators do not have.
func Unsent(job string, outputs ...*command.Output) (unsent []state.Staying) {
	for _, o := range outputs {
		if o.GetStay().IsUnsent() {
			unsent = append(unsent, state.StayingOf(job, o))
		}
	}
	return unsent
}

// FetchResults is Fetch for results of one job. It must precede their download.
func (s *Service) FetchResults(ctx context.Context, j *Job, outputs ...*command.Output) error {
	if uws.Phase(j.Phase) == uws.Archived {
		return nil
	}
	return s.fetchFor(ctx, j, Unsent(j.Id, outputs...))
}

// FetchInput is Fetch for an input of a job, which may be nil. It must precede its download.
func (s *Service) FetchInput(ctx context.Context, j *Job, in *command.Input) error {
	if !in.GetStayed() || isHidden(in) || !j.MayOpen(in) || uws.Phase(j.Phase) == uws.Archived {
		return nil
	}
	unsent, err := s.UnsentIn(j, in)
	if err != nil {
		return err
	}
	return s.fetchFor(ctx, j, unsent)
}

// AllowsTransfers reports whether the job's reader may have results sent that stay at their site.
func (j *Job) AllowsTransfers() bool { return !j.noTransfers }

// fetchFor is Fetch for the reader of a job.
func (s *Service) fetchFor(ctx context.Context, j *Job, results []state.Staying) error {
	if !j.noTransfers {
		return s.Fetch(ctx, results)
	}
	err := s.Fetch(OnlyLooking(ctx), results)
	if errors.Is(err, ErrAtSite) {
		return errNoTransfers
	}
	return err
}

// Fetch has results sent by their sites, and waits a short time for them. It fails with a StayError if one has not
// arrived by then, and with content.ErrDiskLow if they do not fit. The caller has checked that its user may read them.
func (s *Service) Fetch(ctx context.Context, results []state.Staying) error {
	if len(results) == 0 {
		return nil
	}
	var topics []watch.Topic
	for _, r := range results {
		if topic := watch.Site(state.StayTopic(r.Site)); !slices.Contains(topics, topic) {
			topics = append(topics, topic)
		}
	}
	sub := s.cfg.Hub.Subscribe(topics...)
	defer sub.Close()
	timer := time.NewTimer(fetchWait)
	defer timer.Stop()

	for {
		if err := s.cfg.Log.WaitRead(ctx); err != nil {
			return err
		}
		var err error
		if results, err = s.stillUnsent(results); err != nil || len(results) == 0 {
			return err
		}
		if gone := (state.Whereabouts{Unsent: results}).Gone(); gone != nil {
			return &StayError{Staying: *gone}
		}
		if ctx.Value(onlyLooking{}) != nil {
			return &StayError{Staying: results[0]}
		}
		if requests, noRoom := attempts.SendRequests(s.cfg.State, s.cfg.Files, results); noRoom != nil {
			return noRoom
		} else if len(requests) > 0 {
			if err := attempts.ChangeStays(ctx, s.cfg.Log, requests); err != nil {
				return err
			}
			continue
		}
		if s.cfg.Hub.Closed() {
			return &StayError{Staying: results[0]}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timer.C:
			return &StayError{results[0], s.cfg.Progress.OfStay(results[0])}
		case <-sub.C():
		}
	}
}

// stillUnsent returns the present state of the results that have not arrived.
func (s *Service) stillUnsent(results []state.Staying) (unsent []state.Staying, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		for _, r := range results {
			if r, err = v.Staying(r.Job, r.Output); err != nil {
				return err
			} else if r.IsUnsent() {
				unsent = append(unsent, r)
			}
		}
		return nil
	})
	return unsent, err
}

// UnsentIn returns the results in an input of a job that the coordinators do not have.
func (s *Service) UnsentIn(j *Job, in *command.Input) (unsent []state.Staying, err error) {
	if !in.Stayed {
		return nil, nil
	}
	err = s.cfg.State.View(func(v *state.View) error {
		w, err := v.Whereabouts(j.Id, in)
		unsent = w.Unsent
		return err
	})
	return unsent, err
}

// checkSent fails with a StayError if the coordinators do not have a result. The job may be older than its arrival.
func (s *Service) checkSent(j *Job, o *command.Output) error {
	if !o.GetStay().IsUnsent() || uws.Phase(j.Phase) == uws.Archived {
		return nil
	}
	return firstUnsent(s.stillUnsent(Unsent(j.Id, o)))
}

func firstUnsent(unsent []state.Staying, err error) error {
	if err == nil && len(unsent) > 0 {
		return &StayError{Staying: unsent[0]}
	}
	return err
}

// holdUploadedAgain holds the uploaded folders again that equal a result at a site. If a job uses that result, its list
// holds the files already, but as files that need neither copies nor a backup.
func (s *Service) holdUploadedAgain(ctx context.Context, p auth.Principal, uploads []Upload) error {
	for _, u := range uploads {
		atSite := false
		err := s.cfg.State.View(func(v *state.View) error {
			atSite = slices.ContainsFunc(u.Folder, func(e filelist.Entry) bool {
				if e.SHA256 == "" {
					return false
				}
				record, _ := v.Content(e.SHA256) // holdFolders has made it
				return record.GetAtSite()
			})
			return nil
		})
		if err == nil && atSite {
			err = s.holdFolder(ctx, p, u.Folder)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markStayed marks the files of a folder that only a site has.
func (s *Service) markStayed(files []*command.File) error {
	err := s.cfg.State.View(func(v *state.View) error {
		for _, f := range files {
			record, err := v.Content(f.Sha256)
			if f.Stayed = record.GetAtSite(); ignoreNotFound(err) != nil {
				return err
			}
		}
		return nil
	})
	for _, f := range files {
		if f.Stayed { // a user may have uploaded the same content
			_, err := s.cfg.Files.Stat(f.Sha256)
			f.Stayed = content.IsUnreadable(err) || errors.Is(err, content.ErrAway)
		}
	}
	return err
}
