package attempt

import (
	"context"
	"errors"
	"net/url"
	"os"
	"slices"
	"strings"

	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/redact"
	"consort/shared/siteapi"
	"consort/shared/votable"
)

// maxDataLinks is how many DataLink answers can lie between an input's URL and its file.
const maxDataLinks = 3

// dataLinkTarget returns the URL of the file if the download of an address is a DataLink answer, and otherwise "".
func (a *Attempt) dataLinkTarget(
	ctx context.Context, in *input, address string, got staging.Download, secrets *redact.Secrets,
) (string, error) {
	var link string
	var problem error
	err := a.rt.Cache.Use(got.SHA256, func(f *os.File) error {
		link, problem = votable.DataLinkFile(f)
		return nil
	})
	if err != nil || errors.Is(problem, votable.ErrNoDataLink) {
		return "", placeFailure(ctx, in, err)
	}
	bundle, err := a.loadDefinition(ctx)
	if err != nil || readsDataLink(in.def) {
		return "", err
	}

	if problem == nil {
		link, problem = resolveLink(address, link)
	}
	if bundle.Definition.Format < 2 { // a published definition may be one that reads such tables
		if problem == nil {
			a.notef("input %s is a DataLink answer, which only format 2 follows; if you expected its file, give %.300s",
				in.Name, secrets.Remove(prov.PublicURL(link)))
		}
		return "", nil
	}
	if problem != nil {
		return "", failf(definition.ClassUser, "input %s: %s is a DataLink answer, but %v",
			in.Name, prov.PublicURL(address), problem)
	}
	return link, nil
}

// readsDataLink reports whether an input is for the table of links itself.
func readsDataLink(in *definition.Input) bool {
	return slices.ContainsFunc(in.ContentType, func(t string) bool { return strings.Contains(strings.ToLower(t), "datalink") })
}

// resolveLink returns the URL of a link in the document at an address.
func resolveLink(address, link string) (string, error) {
	base, baseErr := url.Parse(address)
	target, err := url.Parse(siteapi.FetchURL(link, "", ""))
	if baseErr != nil || err != nil { // they quote the URL
		return "", errors.New("the address of its file is malformed")
	}
	return base.ResolveReference(target).String(), nil
}
