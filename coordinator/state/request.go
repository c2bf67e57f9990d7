package state

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"slices"

	"consort/coordinator/command"
)

// RequestDigest returns a digest of what a job computes: the definition's digest, the names and SHA-256 of the inputs,
// and the values of all parameters, including defaults. The order of inputs and parameters does not matter. File
// names count in format 2.
//
// The digest is only an index: requests with one digest can differ for the code. Package jobs decides which of them are
// the same job.
//
// It returns false for a job that cannot be reused: it has a secret parameter, or an input whose content is not known.
// Digests are stored, so this function must always return the same one for the same request.
func RequestDigest(digest string, inputs []*command.Input, parameters, defaults []*command.Parameter) ([]byte, bool) {
	if slices.ContainsFunc(inputs, func(in *command.Input) bool { return in.GetSha256() == "" }) ||
		slices.ContainsFunc(parameters, (*command.Parameter).GetSecret) {
		return nil, false
	}
	inputs = slices.SortedFunc(slices.Values(inputs), func(a, b *command.Input) int {
		return cmp.Or(cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetSha256(), b.GetSha256()),
			cmp.Compare(a.GetFileName(), b.GetFileName()))
	})
	parameters = effectiveParameters(parameters, defaults)
	slices.SortStableFunc(parameters, func(a, b *command.Parameter) int { return cmp.Compare(a.GetName(), b.GetName()) })

	h := fieldHash{sha256.New()}
	h.text("consort request 1")
	h.text(digest)
	h.number(len(inputs))
	for _, in := range inputs {
		h.text(in.GetName())
		if in.GetNamed() {
			h.text(fmt.Sprint(in.Sha256, " ", in.Folder != nil, " ", in.FileName))
		} else {
			h.text(in.GetSha256())
		}
	}
	h.number(len(parameters))
	for _, p := range parameters {
		h.text(p.GetName())
		h.number(len(p.GetValues()))
		for _, value := range p.GetValues() {
			h.text(value)
		}
	}
	return h.Sum(nil), true
}

// effectiveParameters returns the given parameters, followed by the defaults of the others.
func effectiveParameters(given, defaults []*command.Parameter) []*command.Parameter {
	names := make(map[string]bool, len(given))
	for _, p := range given {
		names[p.GetName()] = true
	}
	all := slices.Clone(given)
	for _, p := range defaults {
		if !names[p.GetName()] && !p.GetSecret() {
			all = append(all, p)
		}
	}
	return all
}

// fieldHash hashes a list of fields. Each is preceded by its length, so different lists have different input.
type fieldHash struct{ hash.Hash }

func (h fieldHash) number(n int) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n))
	h.Write(b[:])
}

func (h fieldHash) text(s string) {
	h.number(len(s))
	h.Write([]byte(s))
}
