package policy

import (
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"consort/shared/config"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// This file has the data folders that are only for some codes. The model:
//
//   - A restricted folder is closed to every job whose code it does not list, whichever URL, table or link leads to it.
//   - Only the sandbox can hide a folder, so all jobs of a policy with such a folder run in the sandbox.
//   - Its files enter nothing that jobs of different codes share. The agent never downloads its URLs, installations of
//     packages do not see it, and a code that does has cache folders of its own.

// maxDefinitions limits the codes of one folder, because each poll lists them.
const maxDefinitions = 100

// IsRestricted reports whether only some codes get the folder.
func (d Data) IsRestricted() bool { return len(d.Definitions) > 0 }

// HasRestrictedData reports whether some folder is only for some codes.
func (p *Policy) HasRestrictedData() bool { return slices.ContainsFunc(p.Data, Data.IsRestricted) }

// Access divides the restricted folders for one job. The paths are as in the policy. The journal stores it.
type Access struct {
	Code   string   `json:"code,omitempty"` // for which folders are open
	Open   []string `json:"open,omitempty"`
	Closed []string `json:"closed,omitempty"`
}

// AccessOf returns the access of a code. The empty name has none.
func (p *Policy) AccessOf(code string) (a Access) {
	for _, d := range p.Data {
		switch {
		case slices.Contains(d.Definitions, code):
			a.Code = code
			a.Open = append(a.Open, d.Path)
		case d.IsRestricted():
			a.Closed = append(a.Closed, d.Path)
		}
	}
	return a
}

// AccessFor returns the access of a job.
func (p *Policy) AccessFor(r Request) Access { return p.AccessOf(p.vouchedCode(r)) }

func (r Request) reader() siteapi.DataReader {
	return siteapi.DataReader{Definition: r.Definition, Owner: r.Owner, IsDraft: r.Draft}
}

// vouchedCode returns the name of the job's code if a rule vouches for it, and otherwise "".
func (p *Policy) vouchedCode(r Request) string {
	for i := range p.Allow {
		rule := &p.Allow[i]
		isForOwner := len(rule.Owners) == 0 || slices.Contains(rule.Owners, r.Owner)
		if isForOwner && rule.AllowsCode(r) && r.reader().IsVouchedBy(rule.Subject(), rule.Digests) {
			return r.Definition
		}
	}
	return ""
}

// All returns all restricted folders.
func (a Access) All() []string { return slices.Concat(a.Open, a.Closed) }

// CacheFolder returns the name of the job's folder in the cache for codes. Only jobs with the same access share it.
func (a Access) CacheFolder(owner string) string {
	if len(a.Open) == 0 {
		return ownerFolder(owner)
	}
	open := slices.Sorted(slices.Values(a.Open))
	return ownerFolder(owner) + "." + ownerFolder(a.Code+":"+strings.Join(open, ":"))
}

// Holds reports whether a job that was prepared with an access, under an earlier policy, keeps to this one.
func (p *Policy) Holds(a Access) bool {
	for _, d := range p.Data {
		isStillOpen := slices.Contains(a.Open, d.Path) && slices.Contains(d.Definitions, a.Code)
		if d.IsRestricted() && !isStillOpen && !slices.Contains(a.Closed, d.Path) {
			return false
		}
	}
	return true
}

// findRestrictions also finds the URLs that other tables give to a restricted folder, or to a part of it.
func (p *Policy) findRestrictions() (all []siteapi.Restriction) {
	if !p.HasRestrictedData() {
		return nil
	}
	var paths []string
	for _, d := range p.Data {
		paths = append(paths, withoutLinks(d.Path))
	}

	for i, restricted := range p.Data {
		if !restricted.IsRestricted() {
			continue
		}
		for n, d := range p.Data {
			address := d.URL
			if _, isPart := below(paths[i], paths[n]); !isPart {
				name, isParent := below(paths[n], paths[i])
				if !isParent {
					continue
				}
				address = strings.TrimSuffix(address, "/") + (&url.URL{Path: "/" + name + "/"}).EscapedPath()
			}
			all = append(all, siteapi.Restriction{URL: address, Definitions: restricted.Definitions})
		}
	}
	return all
}

// withoutLinks returns the real path of a folder. A folder that is missing keeps its path.
func withoutLinks(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return filepath.Clean(path)
}

// below returns the name that a path has in a folder.
func below(folder, path string) (name string, ok bool) {
	name, err := filepath.Rel(folder, path)
	return name, err == nil && filepath.IsLocal(name)
}

// IsClosed reports whether a path without links is in a folder that is closed to the job.
func (a Access) IsClosed(path string) bool {
	return slices.ContainsFunc(a.Closed, func(folder string) bool {
		_, isInside := below(withoutLinks(folder), path)
		return isInside
	})
}

// allowsURL returns a Refusal if a job cannot get an input, from a data folder or by a download.
func (p *Policy) allowsURL(r Request, address string) error {
	u, err := siteapi.ParseURL(address)
	if err != nil {
		return &Refusal{Clause: "fetch.urls", Why: err.Error()}
	}
	for _, restriction := range p.Restrictions {
		if restriction.Covers(u) && !slices.Contains(restriction.Definitions, p.vouchedCode(r)) {
			return &Refusal{Clause: "data.definitions", Why: "the policy " + restriction.Refusal(r.reader())}
		}
	}

	if _, _, found := FindData(p.Data, address); found {
		return nil
	}
	if siteapi.IsRestricted(p.Restrictions, u) {
		return &Refusal{Clause: "data.definitions", Why: "the site never downloads restricted data, and the URL of an " +
			"input names no file in its data directory"}
	}
	return p.Fetch.allows(u)
}

// demandSandbox makes every rule of a valid policy with restricted data demand the sandbox.
func (p *Policy) demandSandbox() {
	if !p.HasRestrictedData() {
		return
	}
	for i := range p.Allow {
		p.Allow[i].Sandbox = new(true)
	}
}

// restrictionProblems returns the mistakes in the key definitions, and the rules that would defeat it.
func (p *Policy) restrictionProblems(where *config.Positions) (all []problem) {
	for i, d := range p.Data {
		key := fmt.Sprintf("data[%d].definitions", i)
		if where.Has(key) && !d.IsRestricted() {
			all = append(all, problem{key, "the list is empty; name the codes that get this directory, or remove " +
				"the key to give it to all codes"})
		}
		if len(d.Definitions) > maxDefinitions {
			all = append(all, problem{key, fmt.Sprintf("there are %d codes; the limit is %d", len(d.Definitions), maxDefinitions)})
		}
		for n, name := range d.Definitions {
			if !ids.ValidName(name) {
				all = append(all, problem{fmt.Sprintf("%s[%d]", key, n), fmt.Sprintf("%q is not a valid definition name", name)})
			}
		}
	}

	first := slices.IndexFunc(p.Data, Data.IsRestricted)
	for i, rule := range p.Allow {
		if first >= 0 && rule.Sandbox != nil && !*rule.Sandbox {
			all = append(all, problem{fmt.Sprintf("allow[%d].sandbox", i), fmt.Sprintf("cannot be false, because jobs "+
				"outside the sandbox could read %s, which [[data]] gives only to the codes in definitions; remove the "+
				"key, or move this rule to an agent whose account cannot read that directory", p.Data[first].Path)})
		}
	}
	return all
}
