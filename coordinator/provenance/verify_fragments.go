package provenance

// This file checks the fragments that sites contributed to the provenance of a job, for [Service.Verify]. A site
// numbers and signs its fragments, and each contains the hash of the one before. So a fragment that was changed,
// removed or added later is noticed.

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// checkFragments checks the fragment of each attempt.
func (e *evidence) checkFragments(r *Report) {
	for _, a := range e.attempts {
		what := fmt.Sprintf("attempt %d", a.Epoch)
		i := slices.IndexFunc(e.fragments, func(s *siteFragment) bool { return s.record.Epoch == a.Epoch })
		switch {
		case i >= 0:
			e.checkFragment(r, what, a, e.fragments[i])
		case a.Fragment != 0:
			r.add(what+": signature", false, fmt.Sprintf("the site's signed record is not on the server: number "+
				"%d of the site %s is missing", a.Fragment, a.Site))
		case a.State == state.AttemptCommitted:
			r.add(what+": signature", false, "the site signed nothing about this attempt")
		}
	}
}

// checkFragment checks the signature of a fragment, its place in the chain of its site, and its content.
func (e *evidence) checkFragment(r *Report, what string, a *state.Attempt, f *siteFragment) {
	payload, detail := f.open()
	r.add(what+": signature", payload != nil, detail)
	if payload == nil {
		return
	}

	f.checkChain(r, what, payload)

	number := f.record.GetFragment().Number
	isSubject := payload.Site == a.Site && f.record.Site == a.Site && payload.ClusterID == e.cluster &&
		payload.Job == a.Job && payload.Epoch == a.Epoch && a.Fragment == number
	r.add(what+": subject", isSubject, choose(isSubject,
		fmt.Sprintf("the signed record number %d of the site %s describes this attempt, as it should",
			number, a.Site), "the site's signed record is "+
			"about another attempt"))

	e.compareWithState(r, what, a, payload)
	checkReads(r, what, a, payload)
}

// open checks the signature, and returns the payload or what is wrong. It accepts all keys that the site ever had: it
// is unknown which of them was current when the site signed, and a key that was revoked later was valid then.
func (f *siteFragment) open() (*siteapi.FragmentPayload, string) {
	signed, site := f.record.GetFragment(), f.record.Site
	problem := "the signature was not made with a key of " + site
	for i, key := range f.keys {
		if len(key) != ed25519.PublicKeySize {
			continue
		}
		payload, err := siteapi.OpenFragment(key, &siteapi.Fragment{
			Number: signed.GetNumber(), Payload: signed.GetPayload(), Signature: signed.GetSignature(),
		})
		if err == nil && i > 0 {
			return payload, "by " + site + ", with a former key"
		}
		if err == nil {
			return payload, "by " + site
		}
		if ed25519.Verify(key, signed.GetPayload(), signed.GetSignature()) {
			problem = err.Error()
		}
	}
	return nil, problem
}

// compareWithState compares what the site signed about an attempt with the state.
func (e *evidence) compareWithState(r *Report, what string, a *state.Attempt, p *siteapi.FragmentPayload) {
	check := func(name string, same bool, signed, stored any) {
		r.add(
			what+": "+name, same,
			choose(same, fmt.Sprint(signed), fmt.Sprintf("the site signed %v, but the server has recorded %v", signed, stored)),
		)
	}

	// A site closes an aborted attempt also if the lease never arrived, or was lost with the journal.
	hadLease := p.Digest != "" || p.Outcome != state.AttemptCancelled
	if hadLease {
		check("definition", p.Digest == e.job.Digest, p.Digest, e.job.Digest)
	}
	if p.Request != "" && a.State == state.AttemptCommitted {
		r.add(what+": values", p.Request == e.request, choose(p.Request == e.request, "as signed", "the site signed other "+
			"values than the server has recorded"))
	}
	check("outcome", isOutcomeOf(p.Outcome, a), p.Outcome, a.State)

	checkHash := func(name, signed, stored string, isPrivate bool) {
		same := signed == stored
		if isPrivate { // the hash would confirm a guess
			r.add(what+": "+name, same, choose(same, "as signed", "the site signed another hash than the server has recorded"))
		} else {
			check(name, same, signed, stored)
		}
	}
	if a.Epoch == e.job.ResultsEpoch {
		checkHash("manifest", p.ManifestHash, e.manifestHash(), e.private != nil)
	}

	f := a.GetFacts()
	if p.Facts.ExitCode != nil {
		stored := int(f.GetExitCode())
		check("exit code", f != nil && f.ExitCode != nil && stored == *p.Facts.ExitCode, *p.Facts.ExitCode, stored)
	}
	if p.Facts.Node != "" {
		check("node", usertext.Clip(p.Facts.Node, siteapi.MaxFactText) == f.GetNode(), p.Facts.Node, f.GetNode())
	}
	if p.Facts.BatchID != "" {
		check("batch id", p.Facts.BatchID == f.GetBatchId(), p.Facts.BatchID, f.GetBatchId())
	}

	for _, l := range p.Facts.Logs {
		stored := new(command.LogFile)
		for _, k := range f.GetLogs() {
			if k.Name == l.Name {
				stored = k
			}
		}
		checkHash(l.Name, l.SHA256, stored.Sha256, e.hidesLog(a, stored))
	}

	checkHashes := func(name string, signed, stored []string) {
		same := slices.Equal(signed, stored)
		if len(e.hidden) == 0 {
			check(name, same, signed, stored)
			return
		}
		r.add(what+": "+name, same, choose(same, fmt.Sprintf("%d files", len(signed)), "the site signed other "+
			"files than the server has recorded"))
	}
	if hadLease {
		checkHashes("inputs", signedInputs(p.Inputs), e.storedInputs())
	}
	if signed := signedHashes(p.Facts); len(signed) > 0 {
		checkHashes("what was read", signed, storedHashes(f))
	}
}

// isOutcomeOf reports whether the outcome that a site has signed leads to the state of an attempt. A site signs
// "failed" for files that it has lost, and may not know yet that the user has aborted the job.
func isOutcomeOf(signed string, a *state.Attempt) bool {
	switch a.State {
	case signed:
		return true
	case state.AttemptLost:
		return signed == state.AttemptFailed
	case state.AttemptCancelled:
		return signed == state.AttemptFailed || signed == state.AttemptStopped
	}
	return false
}

// signedHashes returns the hashes of the files that an attempt fetched, and of the configuration files that it made.
func signedHashes(f siteapi.Facts) []string {
	var all []string
	for _, t := range f.Transfers {
		if !t.Out {
			all = append(all, t.SHA256)
		}
	}
	for _, c := range f.Configs {
		all = append(all, c.SHA256)
	}
	return all
}

// storedHashes returns the same hashes from the state.
func storedHashes(f *command.Facts) []string {
	var all []string
	for _, t := range f.GetTransfers() {
		if !t.Out {
			all = append(all, t.Sha256)
		}
	}
	for _, c := range f.GetConfigs() {
		all = append(all, c.Sha256)
	}
	return all
}

// manifestHash computes the hash of the manifest as the site did.
func (e *evidence) manifestHash() string {
	parts := make([][]siteapi.ManifestFile, len(e.parts))
	for i, part := range e.parts {
		for _, f := range part.Files {
			parts[i] = append(parts[i], siteapi.ManifestFile{
				Output: f.Output, Path: f.Path, SHA256: f.Sha256, Size: f.Size, ContentType: f.ContentType,
			})
		}
	}
	return siteapi.ManifestHash(parts)
}

func signedInputs(files []siteapi.File) []string {
	var all []string
	for _, f := range files {
		if f.SHA256 != "" {
			all = append(all, f.Path+" "+f.SHA256)
		}
	}
	slices.Sort(all)
	return all
}

// storedInputs returns the inputs whose content was known when the attempt got its lease.
func (e *evidence) storedInputs() []string {
	var all []string
	for _, in := range e.job.Spec.Inputs {
		if in.Sha256 != "" && in.Source != command.Input_PARAMETERS {
			all = append(all, in.Name+" "+in.Sha256)
		}
	}
	slices.Sort(all)
	return all
}
