package jobs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// This file recognises links to files of this cluster. A site could not fetch them, because it lacks the user's login.

type baseKey struct{}

// WithBase returns a context with the address at which the caller reaches this node, such as "https://example.org".
func WithBase(ctx context.Context, base string) context.Context {
	return context.WithValue(ctx, baseKey{}, base)
}

// FormerLinks describes the links of the routes that answer in place of a former service.
type FormerLinks struct {
	Path string // of these routes at this server
	URL  string // the address that a proxy maps to Path; may be empty
	// Reference returns "consort:<job>/…" for a link with a path below these, or "" if no file can have that link. It
	// fails if there is no such file, or if p may not read it. Nil: there are no such routes.
	Reference func(ctx context.Context, p auth.Principal, path string, query url.Values) (string, error)
}

// ResolveLinks returns the values of a request with ResolveLink applied to its inputs. It does not change given.
func (s *Service) ResolveLinks(
	ctx context.Context, p auth.Principal, d *definition.Definition, given map[string][]string,
) map[string][]string {
	resolved := make(map[string][]string, len(given))
	maps.Copy(resolved, given)
	_, _ = s.resolveLinks(ctx, p, d, given, resolved)
	return resolved
}

// resolveLinks adds the inputs of given to resolved, with ResolveLink applied. It returns the links that lead to no file.
func (s *Service) resolveLinks(
	ctx context.Context, p auth.Principal, d *definition.Definition, given, resolved map[string][]string,
) (problems []definition.Problem, failure error) {
	for _, name := range givenInputs(d, given) {
		in := d.Input(name)
		resolved[name] = slices.Clone(given[name])
		for i, text := range given[name] {
			reference, err := s.referenceOfLink(ctx, p, in, text)
			resolved[name][i] = cmp.Or(reference, text)
			if errors.Is(err, command.ErrNotFound) || errors.Is(err, auth.ErrForbidden) ||
				errors.Is(err, auth.ErrUnauthenticated) {
				problems = append(problems, definition.Problem{
					Name: in.Name, Value: usertext.Clip(text, 200), Hidden: errors.Is(err, auth.ErrUnauthenticated),
					Why: "is a link to a file on this server that does not exist or that you may not read",
				})
			} else if err != nil {
				failure = err
			}
		}
	}
	return problems, failure
}

// ResolveLink returns "consort:<job>/…" for a link to a result or input of this cluster, and any other text as it is.
// The rights are checked when the reference is used. A former link that leads to no file stays, and is refused then.
//
// An input that takes URLs but no results keeps the link, so that the sites' policies still decide what it can get.
func (s *Service) ResolveLink(ctx context.Context, p auth.Principal, in *definition.Input, text string) string {
	reference, _ := s.referenceOfLink(ctx, p, in, text)
	return cmp.Or(reference, text)
}

// referenceOfLink returns the reference for ResolveLink, or "".
func (s *Service) referenceOfLink(
	ctx context.Context, p auth.Principal, in *definition.Input, text string,
) (string, error) {
	ref := definition.ParseReference(text)
	if ref.Kind != definition.FromURL || in.Takes(definition.FromURL) && !in.Takes(definition.FromJob) {
		return "", nil
	}
	link, err := siteapi.ParseURL(ref.Ref)
	if err != nil {
		return "", nil
	}

	used, _ := ctx.Value(baseKey{}).(string)
	former := s.cfg.FormerLinks
	formerBases := []string{former.URL}
	for _, base := range append(s.cfg.Addresses(), used) {
		if reference := referenceAt(pathBelow(base, link)); reference != "" {
			return reference, nil
		}
		formerBases = append(formerBases, base+former.Path)
	}
	for _, base := range formerBases {
		if path := pathBelow(base, link); strings.HasPrefix(path, "/") && former.Reference != nil {
			if reference, err := former.Reference(ctx, p, path, link.Query()); reference != "" || err != nil {
				return reference, err
			}
		}
	}
	return "", nil
}

// pathBelow returns the decoded path of a link below a base, or "". The scheme does not count: behind a proxy, a node
// may not know it.
func pathBelow(base string, link *url.URL) string {
	root, err := siteapi.ParseURL(base)
	if err != nil || root.Host != link.Host {
		return ""
	}
	if below, isBelow := strings.CutPrefix(link.Path, strings.TrimSuffix(root.Path, "/")); isBelow {
		return below
	}
	return ""
}

var (
	uwsResultPath = lazyregexp.New(`^/rest/[^/]+/(\w+)/results/(\w+)(/.+)?/?$`)
	apiResultPath = lazyregexp.New(`^/api/v1/jobs/(\w+)/results/(\w+)()/?$`)
	uwsInputPath  = lazyregexp.New(`^/rest/[^/]+/(\w+)/parameters/(\w+)(?:\.([0-9]+))?/?$`)
)

// referenceAt returns the reference to the file at a path of this server, or "". Logs and provenance have none.
func referenceAt(path string) string {
	path, _ = uws.PlainPath(path)
	if m := uwsInputPath.FindStringSubmatch(path); m != nil && ids.ValidJob(m[1]) {
		return definition.ResultScheme + m[1] + "/" + definition.InputPrefix + m[2] + "/" + cmp.Or(m[3], "1")
	}
	for _, pattern := range []*lazyregexp.Regexp{uwsResultPath, apiResultPath} {
		m := pattern.FindStringSubmatch(path)
		if m != nil && ids.ValidJob(m[1]) && (m[2] == "result" || !definition.IsReservedOutput(m[2])) {
			return definition.ResultScheme + m[1] + "/" + m[2] + strings.TrimSuffix(m[3], "/")
		}
	}
	return ""
}
