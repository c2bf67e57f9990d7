package inputs

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/client"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/redact"
	"consort/shared/siteapi"
)

// credentialOf requests the credential for an input. It is nil if the input has none. It must not be written anywhere.
func (s *Stager) credentialOf(ctx context.Context, in *input) (*siteapi.Credential, error) {
	if in.Credential == "" {
		return nil, nil
	}
	c, err := s.Client.Credential(ctx, s.Ref(), in.Credential)
	switch {
	case client.IsFinal(err) && !client.IsStale(err):
		return nil, job.Failf(definition.ClassTransfer,
			"the coordinators refused to send the credential %s to site %s: %v", in.Credential, s.Site, err)
	case err != nil:
		return nil, err
	}
	c.Name = in.Credential
	return c, nil
}

// linkedSource returns how to fetch a file that the DataLink answer of a source names.
func (f *fetcher) linkedSource(ctx context.Context, answer source, link string) (source, error) {
	f.secrets.AddKeys(link)
	s := source{address: siteapi.FetchURL(link, "", ""), depth: answer.depth + 1}
	s.afterLogin = answer.afterLogin || answer.credential != nil
	c, err := f.Client.CredentialOfLink(ctx, f.Ref(), staging.WithoutAccess(link))
	switch {
	case client.IsFinal(err) && !client.IsStale(err):
		return s, job.FailInputf(definition.ClassTransfer, "input %s: ask for the credential of its file: %v", f.in.Name, err)
	case err != nil:
		return s, err
	case c.Name != "":
		if s.credential, s.isLinked = c, true; siteapi.IsS3(link) {
			s.address = c.URL
		}
	case answer.credential != nil:
		if u, err := siteapi.ParseURL(s.address); err == nil && answer.credential.Covers(u) {
			s.credential, s.isLinked = answer.credential, answer.isLinked
		}
	}
	return s, nil
}

// getWithLogin is get with the credential of a source. If that does not work, it tries without: archives have public
// files below the same prefixes, and refuse even those to a login that has expired.
func (f *fetcher) getWithLogin(ctx context.Context, s source) (got fetched, err error) {
	c := s.credential
	if c == nil {
		return f.get(ctx, s)
	}
	addSecrets(&f.secrets, c)
	addSecrets(&f.logins, c)
	held := job.FailInputf(definition.ClassCredential, "input %s: %s", f.in.Name, c.Problem)
	why, _, _ := strings.Cut(c.Problem, ";") // advice follows
	if c.Problem == "" {
		f.noteLinkedLogin(s)
		if got, err = f.get(ctx, s); !errors.Is(err, staging.ErrCredential) {
			return got, err
		}
		held, why, s.isLastTry = credentialFailure(c.Name, err), "the archive has refused it", true
	}
	if s.isLinked {
		held.Credential = c.Name
	}

	s.credential, s.afterLogin = nil, false
	public, err := f.get(ctx, s)
	if failure, ok := errors.AsType[*job.Failure](err); mayLackLogin(err) ||
		ok && s.isLastTry && failure.Class == definition.ClassTransfer {
		return got, held
	} else if err == nil {
		f.Notes.AddAs(siteapi.NoteInput,
			"input %s was downloaded without the credential %s, so any rows or files that need a login are missing: %s",
			f.in.Name, c.Name, why)
	}
	return public, err
}

// noteLinkedLogin names a credential that the user could not foresee from the input's URL.
func (f *fetcher) noteLinkedLogin(s source) {
	if c := s.credential; c.Name != f.in.Credential {
		cost := ""
		if c.RequesterPays {
			cost = ", whose account is charged for the download"
		}
		f.Notes.AddAs(siteapi.NoteInput,
			"input %s: its DataLink response links to a URL that uses the credential %s%s", f.in.Name, c.Name, cost)
	}
}

// mayLackLogin reports whether a download may have failed for lack of a login. Archives also say that by 404, by a fault
// in a DataLink answer, or by a redirect to a page.
func mayLackLogin(err error) bool {
	failure, ok := errors.AsType[*job.Failure](err)
	return ok && !errors.Is(err, staging.ErrTooLarge) && (failure.Class == definition.ClassUser ||
		failure.Class == definition.ClassCredential || errors.Is(err, staging.ErrNotAllowed))
}

// credentialFailure returns the Failure of an input whose server has not accepted the credential. The advice is first,
// because the end of a long message is cut.
func credentialFailure(name string, err error) *job.Failure {
	advice := "the credential %s may have expired, or may not have the needed permission. Renew it on your " +
		"account page, or with consort credential renew %[1]s; %v"
	if errors.Is(err, staging.ErrNotExpired) {
		advice = "the credential %s does not give access to %v"
	} else if errors.Is(err, errOtherLogin) {
		advice = "the archive redirects to a login form on another host, which a site cannot fill in. Check the " +
			"kind and the header of the credential %s; if it has worked before, it needs a new secret; %v"
	}
	return job.Failf(definition.ClassCredential, advice, name, err)
}

// errOtherLogin is the cause of a login page at another host than that of the file.
var errOtherLogin = fmt.Errorf("%w on another host", staging.ErrCredential)

// addSecrets adds the parts of a credential that a server can repeat.
func addSecrets(secrets *redact.Secrets, c *siteapi.Credential) {
	secrets.Add(c.Secret, c.SessionToken, base64.StdEncoding.EncodeToString([]byte(c.User+":"+c.Secret)))
	if c.Kind == siteapi.CredentialCookie {
		for cookie := range strings.SplitSeq(c.Secret, ";") {
			_, value, _ := strings.Cut(cookie, "=")
			secrets.Add(strings.Trim(value, `" `))
		}
	}
}

// redactedError is an error whose message lacks secrets.
type redactedError struct {
	error
	secrets *redact.Secrets
}

func (e redactedError) Error() string { return e.secrets.Remove(e.error.Error()) }

func (e redactedError) Unwrap() error { return e.error }
