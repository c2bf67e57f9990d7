package inputs

import (
	"context"
	"path"
	"slices"
	"strings"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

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
