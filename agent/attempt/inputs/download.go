package inputs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/prov"
	"consort/shared/redact"
	"consort/shared/retry"
	"consort/shared/room"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// fetchLimits limits the download of an input by its URL.
type fetchLimits struct {
	staging.Rules
	declared bool // MaxBytes comes from the definition, not from the site's policy
}

func fetchLimitsOf(def *definition.Input, permission *job.Permission) fetchLimits {
	l := fetchLimits{Rules: staging.Rules{
		URLs: permission.URLs, Restrictions: permission.Restrictions, MaxBytes: permission.MaxInput,
	}}
	if most := int64(def.MaxSize); most > 0 && most <= l.MaxBytes {
		l.MaxBytes, l.declared = most, true
	}
	return l
}

// fetcher downloads the file of an input's URL, or the files that its DataLink answer names.
type fetcher struct {
	*Stager
	in *input

	secrets   redact.Secrets   // all that a message must lack
	logins    redact.Secrets   // what the name of a file must lack. Keys stay: key=m31.fits may be that name
	isSeveral bool             // a DataLink answer names more than one file
	files     []filelist.Entry // of these, the ones that are placed
	counted   need             // for the present file, so far
}

// source is one URL on the way from an input to its files.
type source struct {
	address    string
	credential *siteapi.Credential // may be nil, or have only a problem
	isLinked   bool                // the lease does not name that credential
	depth      int                 // DataLink answers before it
	afterLogin bool                // see staging.Rules
	isLastTry  bool                // an error that may pass ends the download, too
	via        string              // see staging.Rules
}

// fetched is what a source has sent.
type fetched struct {
	staging.Download
	links []string // to follow; nil: it is a file for the code
}

// download fetches an input by its URL, and places it. It adds hash, size and protocol to the input's transfer, and
// sets the name that its source gives it.
func (s *Stager) download(ctx context.Context, in *input) error {
	credential, err := s.credentialOf(ctx, in)
	if err != nil {
		return err
	}
	f, from := &fetcher{Stager: s, in: in}, source{address: in.URL, credential: credential}
	f.secrets.AddKeys(in.URL)
	got, err := f.getWithLogin(ctx, from)
	if err == nil {
		err = f.place(ctx, from, got)
	}
	if err == nil && f.isSeveral {
		err = f.recordFiles()
	}
	if failure, ok := errors.AsType[*job.Failure](err); ok {
		redacted := *failure // other inputs may have the same error
		redacted.Message, err = f.secrets.Remove(failure.Message), &redacted
	}
	return err
}

// place gives the job a file, or the files of its links.
func (f *fetcher) place(ctx context.Context, s source, got fetched) (err error) {
	if got.links != nil {
		return f.followLinks(ctx, s, got.links)
	}
	if got.Size == 0 {
		f.Notes.AddAs(siteapi.NoteInput, "input %s is an empty file: %.300s returned no data", f.in.Name, f.shown(s.address))
	}
	f.Cache.Claim(f.claim, got.SHA256)
	if err := f.growTo(got.Size); err != nil {
		return job.PreparationFailure(err)
	}
	f.counted = need{}

	in := f.in
	if in.transfer.Protocol = got.Scheme; f.isSeveral {
		if in, err = f.nextFile(got.Download); err != nil {
			return err
		}
	}
	in.transfer.SHA256, in.transfer.Bytes, in.sourceName = got.SHA256, got.Size, got.Name
	if got.Name != in.FileName {
		in.transfer.FileName = usertext.Clip(got.Name, 255)
	}
	return f.placeCached(ctx, in)
}

// count notes the size of the present file, and returns how much more it needs than was known. What an archive contains
// is reserved when it is unpacked.
func (f *fetcher) count(size int64) (more need) {
	before := f.counted
	f.counted.cached = size
	if !f.in.def.Unpack {
		f.counted.placed = room.OnDisk(size)
	}
	return need{f.counted.placed - before.placed, f.counted.cached - before.cached}
}

// growTo reserves the room of the job's copy of the present file.
func (f *fetcher) growTo(size int64) error { return f.grow(f.count(size)) }

// learnFromBreak tells the next try about a download that has broken off, and has at least this size.
func (f *fetcher) learnFromBreak(size int64, took time.Duration) {
	if size <= f.counted.cached { // its server has named the size
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.learn(f.count(size))
	f.guess = guess{f.guess.bytes + size, max(f.guess.patience, min(4*took, time.Minute), 2*time.Second)}
}

// shown returns a URL for the readers of the job.
func (f *fetcher) shown(address string) string { return f.secrets.Remove(prov.PublicURL(address)) }

// roomForLinks is how many bytes a DataLink answer may have for an input whose files must be smaller.
const roomForLinks = 1 << 20

// get fetches one URL into the cache, and finds out what it is.
func (f *fetcher) get(ctx context.Context, s source) (got fetched, err error) {
	limits := fetchLimitsOf(f.in.def, f.in.permission)
	limits.Credential, limits.Owner, limits.AfterLogin, limits.Via = s.credential, f.Lease.Owner, s.afterLogin, s.via
	most := limits.MaxBytes
	limits.MaxBytes = min(max(most, roomForLinks), f.in.permission.MaxInput)
	limits.Reserve = f.growTo
	var linksErr error
	var begun time.Time
	try := func() (reached int64, err error) {
		begun = time.Now()
		if got.Download, err = f.Cache.Download(ctx, f.Downloader, s.address, limits.Rules); err == nil {
			if got.links, linksErr = f.linksOf(ctx, s.address, got.Download); errors.Is(linksErr, errTransientFault) {
				err = linksErr
			}
		}
		if err != nil {
			err = redactedError{err, &f.secrets} // the log and the reason for a wait have it
		}
		return got.Size, err
	}
	stopLending := f.lendWhileIdle(ctx)
	if s.isLastTry {
		_, err = try()
	} else {
		err = f.retryDownload(ctx, f.in.Name, try)
	}
	stopLending()
	if most < limits.MaxBytes && errors.Is(err, staging.ErrTooLarge) ||
		err == nil && linksErr == nil && got.links == nil && got.Size > most {
		err = fmt.Errorf("fetch %s: %w: the limit is %d bytes", f.shown(s.address), staging.ErrTooLarge, most)
	}
	got.Name = f.logins.Remove(got.Name)
	if job.IsDiskFull(cmp.Or(context.Cause(ctx), err)) { // the cause may be another input
		f.learnFromBreak(got.Size, time.Since(begun))
	}
	switch {
	case ctx.Err() != nil:
		return got, context.Cause(ctx)
	case errors.Is(err, staging.ErrDisk), errors.Is(err, staging.ErrNotCached):
		return got, job.PreparationFailure(err)
	case err != nil:
		failure := job.FailInputf(downloadClass(err, limits), "input %s: %v", f.in.Name, err)
		failure.Cause = err
		return got, failure
	case linksErr != nil || got.links != nil:
		return got, linksErr
	}

	asked := *f.in
	if asked.URL, asked.Credential = s.address, ""; s.credential != nil {
		asked.Credential = s.credential.Name
	}
	return got, f.checkPage(ctx, &asked, got.Download)
}

const (
	// maxDownloadWait is how long a download is tried again after its first error or its last progress.
	maxDownloadWait = time.Hour
	// minProgress is how many bytes further than ever before a try must get to count as progress.
	minProgress = 1 << 20
	// maxMismatches is how often a file is fetched that does not have the size or digest that its server names.
	maxMismatches = 3
	// longTry is the time after which a try counts as a download again, and not as a part of the wait.
	longTry = 30 * time.Second
)

// retryDownload calls try until it succeeds, fails for good, or maxDownloadWait is over. try returns how far
// into the file it has got.
func (s *Stager) retryDownload(ctx context.Context, input string, try func() (int64, error)) error {
	observe := retry.Observe(ctx)
	defer observe(nil)
	pause := retry.Backoff{First: time.Second, Max: 2 * time.Minute}
	var end time.Time
	var furthest int64

	for tries, mismatches := 1, 0; ; tries++ {
		running := time.AfterFunc(longTry, func() { observe(nil) })
		reached, err := try()
		running.Stop()
		if errors.Is(err, staging.ErrMismatch) {
			if mismatches++; mismatches == maxMismatches {
				return err
			}
		} else if !staging.IsTransient(err) || ctx.Err() != nil {
			return err
		}

		if end.IsZero() {
			defer s.Slot.WaitOutside()()
		}
		if end.IsZero() || reached >= furthest+minProgress {
			end, furthest, tries = time.Now().Add(maxDownloadWait), reached, 1
			pause.Reset()
		}
		left, asked := time.Until(end), staging.RetryAfter(err)
		switch {
		case left <= 0:
			return fmt.Errorf("%w; tried %d times in an hour", err, tries)
		case asked > left:
			return fmt.Errorf("%w, and asks the site to wait for %v; a site waits at most an hour", err, asked)
		}

		s.Logger.Warn("cannot fetch an input; trying again", "input", input, "error", err)
		observe(retry.Expected(fmt.Sprintf("waits for input %s, and tries again until %s UTC: %v",
			input, end.UTC().Format("15:04"), err)))
		if err := retry.Sleep(ctx, max(min(pause.Next(), left), asked)); err != nil {
			return err
		}
	}
}

// downloadClass returns the class of a failed download: the site's policy, the user's URL or the transfer.
func downloadClass(err error, limits fetchLimits) definition.Class {
	switch {
	case errors.Is(err, staging.ErrNotAllowed):
		return definition.ClassSiteConfig
	case errors.Is(err, staging.ErrTooLarge) && !limits.declared:
		return definition.ClassSiteConfig
	case errors.Is(err, staging.ErrTooLarge), errors.Is(err, staging.ErrNoFile):
		return definition.ClassUser
	}
	return definition.ClassTransfer
}

// checkPage returns a Failure if a download is a web page in place of data.
func (s *Stager) checkPage(ctx context.Context, in *input, got staging.Download) error {
	if got.Page == staging.NoPage {
		return nil
	}
	bundle, err := s.Definition(ctx)
	if err != nil {
		return err
	}
	return s.pageFailure(in, got, bundle.Definition.Format)
}

func (s *Stager) pageFailure(in *input, got staging.Download, format int) error {
	asked, err := siteapi.ParseURL(in.URL)
	if err != nil {
		return err
	}
	name, isLogin := path.Base(asked.Path), got.Page == staging.LoginPage
	isMeant := isHTMLName(name) || isHTMLName(in.def.File) || got.Target == "" && isHTMLName(got.Name) ||
		slices.ContainsFunc(in.def.ContentType, func(t string) bool { return strings.Contains(t, "html") })
	// A published definition that names no type may be one that reads pages.
	mayBeMeant := format < 2 && len(in.def.ContentType) == 0 && !in.def.Unpack && path.Ext(got.Name) == "" &&
		got.Target == "" && !isLogin

	switch {
	case isMeant && (got.Target == "" || !isLogin):
		return nil
	case mayBeMeant:
		s.Notes.AddAs(siteapi.NoteInput, "input %s is a web page; if you expected data, check its URL", in.Name)
		return nil
	}

	what := "is a web page"
	if isLogin {
		what = "is a login page"
	}
	if got.Target != "" {
		what = "redirects to " + got.Target + ", which " + what
	}
	if in.Credential != "" && (isLogin || got.Target != "") {
		failure := job.FailInputf(definition.ClassCredential, "input %s: %s %s", in.Name, prov.PublicURL(in.URL), what)
		failure.Cause = staging.ErrCredential
		if isLogin && got.Target != "" && !strings.Contains(got.Target, "//"+asked.Host+"/") {
			failure.Cause = errOtherLogin
		}
		return failure
	}
	return job.FailInputf(definition.ClassUser, "input %s: %s %s, not data; give the URL of the file itself, or store "+
		"a credential if the file needs a login", in.Name, prov.PublicURL(in.URL), what)
}

func isHTMLName(name string) bool {
	return slices.Contains([]string{".html", ".htm", ".xhtml", ".shtml"}, strings.ToLower(path.Ext(name)))
}
