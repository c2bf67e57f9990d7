package agent

import (
	"maps"
	"slices"

	"consort/agent/environment"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

// ruleName is siteapi.RuleName by the files of a definition, whatever its lease calls it.
func ruleName(d *definition.Definition) string {
	if d.IsPrivate() {
		return siteapi.Scripts
	}
	return d.Name
}

// signer returns the key that has signed the job of a lease, or "". The digest of the lease is that of d.
func (p *policyFile) signer(d *definition.Definition, l *siteapi.Lease) string {
	message := userkey.OfCode(p.federation, l.Definition.Digest, ids.IsDraft(l.Definition.Version))
	if d.IsPrivate() {
		message = userkey.OfRequest(p.federation, l.Owner, l.Definition.Digest, script.Request(d, l.Parameters, l.Inputs))
	}
	if !message.IsSigned(l.Key, l.Signature) || d.IsPrivate() && !hasOnlyItsFiles(d, l) {
		return ""
	}
	return l.Key
}

// hasOnlyItsFiles checks what script.Request leaves out. Another number of results would change the arguments.
func hasOnlyItsFiles(d *definition.Definition, l *siteapi.Lease) bool {
	if d.Reproduction != nil {
		return len(l.Checkpoint) == 0 || d.Checkpoint != nil
	}
	counts := map[*definition.Input]int{}
	for _, in := range l.Inputs {
		counts[d.Input(in.Name)]++
	}
	for i := range d.Inputs {
		if in := &d.Inputs[i]; !in.Multiplicity.Allows(counts[in]) {
			return false
		}
	}
	return len(l.Checkpoint) == 0
}

// scriptFeatures returns what scripts can ask of a site.
func scriptFeatures(p *policy.Policy) (all []string) {
	if !slices.ContainsFunc(p.Allow, func(r policy.Rule) bool { return r.Scripts }) {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(p.Software)) {
		all = append(all, siteapi.FeatureSoftware(name))
	}
	return append(all, siteapi.FeaturePlatform(environment.Platform(p)))
}
