package attempts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// maxStaySeconds limits for how long a site can say that it keeps a result: 100 years.
const maxStaySeconds = 100 * 365 * 24 * 3600

// staySizes has the sizes of the files of a result that stays, by their SHA-256.
type staySizes map[string]int64

// digest identifies the files, so that the site cannot leave one out when it sends them.
func (sizes staySizes) digest() string {
	var text []byte
	for _, sum := range slices.Sorted(maps.Keys(sizes)) {
		text = fmt.Appendf(text, "%s %d\n", sum, sizes[sum])
	}
	return filelist.Hash(text)
}

func isStayUpload(epoch uint64) bool { return epoch >= command.FirstStayUpload }

// wantedStay returns the result that a site is to send under the number that a has as its epoch, or command.ErrStale.
func (s *Service) wantedStay(ctx context.Context, a Attempt) (stay state.Staying, err error) {
	find := func(v *state.View) (err error) {
		stay, err = v.WantedStay(a.Job, a.Epoch)
		return err
	}
	if err = s.viewLocal(find); err != nil { // the seal is checked again when it is recorded
		err = s.read(ctx, find)
	}
	if errors.Is(err, command.ErrNotFound) || err == nil && stay.Site != a.Site {
		return stay, command.ErrStale
	}
	return stay, err
}

// sealStay seals the files of a result that had stayed at its site, and records that the coordinators have it.
func (s *Service) sealStay(ctx context.Context, a Attempt, r siteapi.SealRequest) (siteapi.SealResponse, error) {
	stay, err := s.wantedStay(ctx, a)
	if err != nil {
		return siteapi.SealResponse{}, err
	}
	sizes, files := staySizes{}, make([]*command.File, len(r.Files))
	for i, f := range r.Files {
		sizes[f.SHA256], files[i] = f.Size, &command.File{Sha256: f.SHA256, Size: f.Size}
	}
	if sizes.digest() != stay.Digest {
		return siteapi.SealResponse{}, fmt.Errorf("%w: these are not the files of result %s that the site "+
			"reported when the job ended", command.ErrInvalid, stay.Output)
	}
	answer, err := s.seal.at(ctx, r.Node, a, r)
	if err != nil || len(answer.Bad) > 0 {
		return answer, err
	}

	for part := range slices.Chunk(files, command.MaxManifestPart) {
		arrive := stay.Command(command.ChangeStay_ARRIVE)
		arrive.Files = part
		if _, err := s.propose(ctx, a, arrive); err != nil {
			return answer, err
		}
	}
	if _, err = s.propose(ctx, a, stay.Command(command.ChangeStay_SEND)); err == nil {
		s.warn("cannot delete the temporary upload of a result that was kept at its site",
			siteapi.AttemptRef{Job: a.Job, Epoch: a.Epoch}, s.cfg.Uploads.Discard(ctx, a.Job, a.Epoch))
	}
	return answer, err
}

// missingStay returns the error for a job whose input is a result that its site does not have.
func missingStay(stay state.Staying) *MissingFile {
	where := "is lost: the site " + stay.Site + " had the only copy, and cannot read it"
	if stay.IsGone() {
		where = stay.Text()
	}
	return &MissingFile{Name: "result " + stay.Output + " of job " + stay.Job, Why: where + "; run that job again"}
}

// errStayElsewhere means that a job has got a site just when the place of its inputs changed.
var errStayElsewhere = errors.New("its inputs are at another site")

// checkStays returns the inputs of a job that its site has itself, by their SHA-256. It fails with a MissingFile or
// errStayElsewhere if the site cannot get an input that has stayed.
func (s *Service) checkStays(ref siteapi.AttemptRef) (atSite map[string]bool, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		spec, err := v.Spec(ref.Job)
		if err != nil {
			return err
		}
		w, err := v.Whereabouts(ref.Job, spec.Inputs...)
		if err != nil || len(w.Unsent) == 0 {
			return err
		}
		if gone := w.Gone(); gone != nil {
			return missingStay(*gone)
		}
		if a, err := v.Attempt(ref.Job, ref.Epoch); err != nil {
			return err
		} else if a.Site != w.Home {
			return errStayElsewhere
		}
		atSite = map[string]bool{}
		for _, in := range spec.Inputs {
			atSite[in.Sha256] = atSite[in.Sha256] || in.HasStayedFile()
		}
		return nil
	})
	return atSite, err
}

// sentInputs remembers inputs of which all results are sent, because a site asks for each of their files on its own.
type sentInputs struct {
	mu    sync.Mutex
	known map[string]bool
}

const maxSentInputs = 1000

// refuseUnsent returns a MissingFile if a site asks for a file of an input that the coordinators have not got.
func (s *Service) refuseUnsent(job string, in *command.Input) (missing *MissingFile, err error) {
	if !in.GetStayed() {
		return nil, nil
	}
	key := strings.Join([]string{job, in.Sha256, in.FromJob, in.FromResult, in.Upload}, " ")
	s.sent.mu.Lock()
	defer s.sent.mu.Unlock()
	if s.sent.known[key] {
		return nil, nil
	}
	var w state.Whereabouts
	err = s.viewLocal(func(v *state.View) (err error) {
		w, err = v.Whereabouts(job, in)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case w.Gone() != nil:
		return missingStay(*w.Gone()), nil
	case len(w.Unsent) == 1:
		return missingStay(w.Unsent[0]), nil
	case len(w.Unsent) > 1:
		return &MissingFile{Name: "a file of " + inputName(in.Name, in.FileName),
			Why: "is lost: the site had the only copy, and cannot read it; see the job of the sweep row that " +
				"produced it"}, nil
	}
	if len(s.sent.known) == 0 || len(s.sent.known) >= maxSentInputs {
		s.sent.known = map[string]bool{}
	}
	s.sent.known[key] = true
	return nil, nil
}
