package attempt

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/redact"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// fetchLimits limits the download of an input by its URL.
type fetchLimits struct {
	staging.Rules
	declared bool // MaxBytes comes from the definition, not from the site's policy
}

func fetchLimitsOf(def *definition.Input, permission *Permission) fetchLimits {
	l := fetchLimits{Rules: staging.Rules{URLs: permission.URLs, MaxBytes: permission.MaxInput}}
	if most := int64(def.MaxSize); most > 0 && most <= l.MaxBytes {
		l.MaxBytes, l.declared = most, true
	}
	return l
}

// download fetches an input by its URL into the cache, and follows DataLink answers. It adds hash, size and protocol to
// the input's transfer, and sets the name that its source gives it.
func (a *Attempt) download(ctx context.Context, in *input) (err error) {
	limits := fetchLimitsOf(in.def, in.permission)
	if limits.Credential, err = a.credentialOf(ctx, in); err != nil {
		return err
	}
	if limits.Credential != nil {
		limits.Owner = a.lease.Owner
	}
	secrets := secretsOf(limits.Credential)
	secrets.AddKeys(in.URL)
	defer func() {
		if failure, ok := errors.AsType[*Failure](err); ok {
			redacted := *failure // other inputs may have the same error
			redacted.Message, err = secrets.Remove(failure.Message), &redacted
		}
	}()

	for address, links := in.URL, 0; links <= maxDataLinks; links++ {
		got, err := a.downloadURL(ctx, in, address, limits, secrets)
		if err != nil {
			return err
		}
		next, err := a.dataLinkTarget(ctx, in, address, got, secrets)
		if err != nil {
			return err
		}
		if next == "" {
			in.transfer.SHA256, in.transfer.Bytes, in.transfer.Protocol = got.SHA256, got.Size, got.Scheme
			in.sourceName = got.Name
			return a.checkPage(ctx, in, got)
		}
		address = next
		secrets.AddKeys(address)
		a.notef("input %s is the file #this of a DataLink answer: %.300s", in.Name, secrets.Remove(prov.PublicURL(address)))
	}
	return failf(definition.ClassUser, "input %s: more than %d DataLink answers lead to each other", in.Name, maxDataLinks)
}

// downloadURL fetches one URL for an input into the cache.
func (a *Attempt) downloadURL(
	ctx context.Context, in *input, address string, limits fetchLimits, secrets *redact.Secrets,
) (got staging.Download, err error) {
	err = a.retryDownload(ctx, in.Name, func() (reached int64, err error) {
		if got, err = a.rt.Cache.Download(ctx, a.rt.Downloader, address, limits.Rules); err != nil {
			err = redactedError{err, secrets} // the log and the reason for a wait have it
		}
		return got.Size, err
	})
	got.Name = secretsOf(limits.Credential).Remove(got.Name) // keys stay: key=m31.fits may be the name of the file
	switch {
	case ctx.Err() != nil:
		return got, context.Cause(ctx)
	case errors.Is(err, staging.ErrDisk):
		return got, preparationFailure(err)
	case errors.Is(err, staging.ErrCredential):
		return got, credentialFailure(in, err.Error())
	case errors.Is(err, staging.ErrNoLogin) && address != in.URL:
		return got, failf(definition.ClassUser, "input %s: %v; one credential needs two prefixes: for this file, and for "+
			"the DataLink answer %s that names it", in.Name, err, prov.PublicURL(in.URL))
	case err != nil:
		return got, failf(downloadClass(err, limits), "input %s: %v", in.Name, err)
	}
	return got, nil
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
func (a *Attempt) retryDownload(ctx context.Context, input string, try func() (int64, error)) error {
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
			a.awaitedServers.Add(1)
			defer a.awaitedServers.Add(-1)
			a.rt.SlotFreed() // if the slot was released before, the site can now take one more job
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
			return fmt.Errorf("%w, and asks to wait for %v; a site waits at most an hour", err, asked)
		}

		a.logger.Warn("cannot fetch an input; trying again", "input", input, "error", err)
		observe(retry.Expected(fmt.Sprintf("waits for input %s, and tries again until %s UTC: %v",
			input, end.UTC().Format("15:04"), err)))
		if err := retry.Sleep(ctx, max(min(pause.Next(), left), asked)); err != nil {
			return err
		}
	}
}

// WaitsForServer reports whether the download of an input has failed and is being tried again.
func (a *Attempt) WaitsForServer() bool { return a.awaitedServers.Load() > 0 }

// checkPage returns a Failure if a download is a web page in place of data.
func (a *Attempt) checkPage(ctx context.Context, in *input, got staging.Download) error {
	if got.Page == staging.NoPage {
		return nil
	}
	bundle, err := a.loadDefinition(ctx)
	if err != nil {
		return err
	}
	return a.pageFailure(in, got, bundle.Definition.Format)
}

func (a *Attempt) pageFailure(in *input, got staging.Download, format int) error {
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
		a.notef("input %s is a web page; if you expected data, check its URL", in.Name)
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
		return credentialFailure(in, prov.PublicURL(in.URL)+" "+what)
	}
	return failf(definition.ClassUser, "input %s: %s %s, not data; give the address of the file itself, or store a "+
		"credential if it needs a login", in.Name, prov.PublicURL(in.URL), what)
}

func isHTMLName(name string) bool {
	return slices.Contains([]string{".html", ".htm", ".xhtml", ".shtml"}, strings.ToLower(path.Ext(name)))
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
