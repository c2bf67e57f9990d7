package jobs

import (
	"cmp"
	"context"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// This file recognises links to files of this cluster. A site could not fetch them, because it lacks the user's login.

type baseKey struct{}

// WithBase returns a context with the address at which the caller reaches this node, such as "https://example.org".
func WithBase(ctx context.Context, base string) context.Context {
	return context.WithValue(ctx, baseKey{}, base)
}

// ResolveLinks returns the values of a request with ResolveLink applied to its inputs. It does not change given.
func (s *Service) ResolveLinks(
	ctx context.Context, d *definition.Definition, given map[string][]string,
) map[string][]string {
	resolved := make(map[string][]string, len(given))
	for name, texts := range given {
		if in := d.Input(name); in != nil {
			texts = slices.Clone(texts)
			for i, text := range texts {
				texts[i] = s.ResolveLink(ctx, in, text)
			}
		}
		resolved[name] = texts
	}
	return resolved
}

// ResolveLink returns "consort:<job>/…" for a link to a result or input of this cluster, and any other text as it is.
// It reads no job: the rights are checked when the reference is used.
//
// An input that takes URLs but no results keeps the link, so that the sites' policies still decide what it can get.
func (s *Service) ResolveLink(ctx context.Context, in *definition.Input, text string) string {
	ref := definition.ParseReference(text)
	if ref.Kind != definition.FromURL || in.Takes(definition.FromURL) && !in.Takes(definition.FromJob) {
		return text
	}
	link, err := siteapi.ParseURL(ref.Ref)
	if err != nil || !strings.Contains(link.Path, "/results/") && !strings.Contains(link.Path, "/parameters/") {
		return text
	}

	used, _ := ctx.Value(baseKey{}).(string)
	for _, base := range append(s.cfg.Addresses(), used) {
		if reference := referenceAt(pathBelow(base, link)); reference != "" {
			return reference
		}
	}
	return text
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
	uwsResultPath = regexp.MustCompile(`^/rest/[^/]+/(\w+)/results/(\w+)(/.+)?/?$`)
	apiResultPath = regexp.MustCompile(`^/api/v1/jobs/(\w+)/results/(\w+)()/?$`)
	uwsInputPath  = regexp.MustCompile(`^/rest/[^/]+/(\w+)/parameters/(\w+)(?:\.([0-9]+))?/?$`)
)

// referenceAt returns the reference to the file at a path of this server, or "". Logs and provenance have none.
func referenceAt(path string) string {
	if m := uwsInputPath.FindStringSubmatch(path); m != nil && ids.ValidJob(m[1]) {
		return definition.ResultScheme + m[1] + "/" + definition.InputPrefix + m[2] + "/" + cmp.Or(m[3], "1")
	}
	for _, pattern := range []*regexp.Regexp{uwsResultPath, apiResultPath} {
		m := pattern.FindStringSubmatch(path)
		if m != nil && ids.ValidJob(m[1]) && (m[2] == "result" || !definition.IsReservedOutput(m[2])) {
			return definition.ResultScheme + m[1] + "/" + m[2] + strings.TrimSuffix(m[3], "/")
		}
	}
	return ""
}
