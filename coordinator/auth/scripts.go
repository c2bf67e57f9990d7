package auth

import (
	"fmt"

	"consort/shared/ids"
)

// AllowScripts returns an error unless p may run scripts of its own.
func (g *Guard) AllowScripts(p Principal) error {
	switch {
	case g.hasScripts(p):
		return g.Allow(p, CreateJob, Cluster)
	case p.Anonymous:
		return fmt.Errorf("%w: you must log in to run scripts", ErrUnauthenticated)
	}
	return fmt.Errorf("%w: portals, applications and tokens limited to certain codes cannot run scripts", ErrForbidden)
}

func (g *Guard) hasScripts(p Principal) bool {
	user := g.userOf(p)
	return p.Portal == "" && g.Codes(p) == nil && (p.Unrestricted || user != nil && user.Application == "")
}

// mayUseScript limits the rights for the definition of a script. Only its owner runs it, and it is never changed.
// Whoever reads all jobs reads it, too.
func (g *Guard) mayUseScript(p Principal, a Action, name string) bool {
	isOwn := ids.IsScriptOf(name, p.Owner()) && g.hasScripts(p)
	return a == CreateJob && isOwn || a == ReadDefinition && (isOwn || g.Allow(p, ListAllJobs, Cluster) == nil)
}

// MayReadKeysOfScript reports whether p has UseKeys for the jobs of a script, which all belong to the script's owner.
func (g *Guard) MayReadKeysOfScript(p Principal, name string) bool {
	job := Object{kind: jobObject, name: p.Owner(), code: name}
	return p.Unrestricted || ids.IsScriptOf(name, p.Owner()) && g.Allow(p, UseKeys, job) == nil
}
