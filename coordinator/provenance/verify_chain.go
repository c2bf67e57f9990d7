package provenance

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"consort/coordinator/state"
	"consort/shared/siteapi"
)

// A site that has lost its state folder begins a new series of fragments with the number 1. So a number can have one
// fragment in each series, and neighbours have to match only if no series began between them. Older agents do not
// name their series, so there a repeated number shows the beginning.

// maxSeries is how many fragments with the same number are compared.
const maxSeries = 64

// siteFragment is a fragment with what is needed to check it.
type siteFragment struct {
	record *state.FragmentRecord // nil: erased with its job
	keys   [][]byte              // public keys of the site, the current one first

	// Other fragments of the site, by their number.
	previous, twins, next []*siteFragment
	beginnings            []*siteFragment // of all series; empty if there is only one
}

// readSiteFragment reads the keys of the site, and the neighbours of the fragment.
func readSiteFragment(v *state.View, record *state.FragmentRecord) (*siteFragment, error) {
	site, err := v.Site(record.Site)
	if err != nil {
		return nil, fmt.Errorf("read site %s: %w", record.Site, err)
	}
	f := &siteFragment{record: record, keys: append([][]byte{site.PublicKey}, site.FormerKeys...)}

	number := record.GetFragment().GetNumber()
	if f.previous, err = f.readNumber(v, number-1); err != nil {
		return nil, err
	}
	if f.next, err = f.readNumber(v, number+1); err != nil {
		return nil, err
	}
	if f.twins, err = f.readNumber(v, number); err != nil {
		return nil, err
	}
	f.twins = slices.DeleteFunc(f.twins, func(twin *siteFragment) bool {
		return twin.record.GetJob() == record.Job && twin.record.Epoch == record.Epoch
	})
	f.beginnings, err = f.readBeginnings(v)
	return f, err
}

// readBeginnings returns the fragments with the lowest number that is repeated. That need not be 1, because the first
// fragments of a series may never have arrived.
func (f *siteFragment) readBeginnings(v *state.View) ([]*siteFragment, error) {
	first, err := v.SiteFragments(f.record.Site, 0, maxSeries)
	for i := 1; i < len(first) && err == nil; i++ {
		if first[i].Number == first[i-1].Number {
			return f.readNumber(v, first[i].Number)
		}
	}
	return nil, err
}

// readNumber returns the fragments of the same site that have a number.
func (f *siteFragment) readNumber(v *state.View, number uint64) (found []*siteFragment, err error) {
	names, err := v.SiteFragments(f.record.Site, number, maxSeries)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if name.Number != number {
			break
		}
		record, err := v.Fragment(name.Job, name.Epoch)
		if err != nil {
			return nil, err
		}
		found = append(found, &siteFragment{keys: f.keys, record: record})
	}
	return found, nil
}

func (f *siteFragment) isErased() bool { return f.record == nil }

// payload returns what the site has signed, or nil if the fragment is erased or its signature is wrong.
func (f *siteFragment) payload() (p *siteapi.FragmentPayload) {
	if !f.isErased() {
		p, _ = f.open()
	}
	return p
}

func (f *siteFragment) hash() string {
	sum := sha256.Sum256(f.record.GetFragment().GetPayload())
	return hex.EncodeToString(sum[:])
}

// areApart reports whether a new series may have begun between two fragments. b may be nil.
func (f *siteFragment) areApart(a, b *siteapi.FragmentPayload) bool {
	if b != nil && a.Series+b.Series != "" {
		return a.Series != b.Series
	}
	return b != nil && slices.ContainsFunc(f.beginnings, func(beginning *siteFragment) bool {
		p := beginning.payload()
		return beginning.isErased() || p != nil && a.Time.Before(p.Time) != b.Time.Before(p.Time)
	})
}

// checkChain compares the hash of the previous fragment with the one in this fragment, and the hash of this fragment
// with the one in the next.
func (f *siteFragment) checkChain(r *Report, name string, p *siteapi.FragmentPayload) {
	isFork := func(twin *siteFragment) bool {
		switch other := twin.payload(); {
		case other == nil:
			return p.Series == "" && len(f.beginnings) == 0
		case p.Series+other.Series != "":
			return p.Series == other.Series
		default:
			return len(f.beginnings) == 0 || p.Number > 1 && other.Previous == p.Previous
		}
	}
	previous, previousDiffers := f.findPrevious(p)

	name += ": chain"
	switch {
	case slices.ContainsFunc(f.twins, isFork):
		r.add(name, false, fmt.Sprintf("number %d of the site %s was used twice for signed records, so a copy of "+
			"the site's state directory or key was in use",
			p.Number, p.Site))
	case previousDiffers:
		r.add(name, false, fmt.Sprintf("the site's previous signed record (number %d) does not have the hash that "+
			"this record states for it", p.Number-1))
	case f.nextDiffers(p):
		r.add(name, false, fmt.Sprintf("the site's next signed record (number %d) should refer back to this "+
			"record, but refers to another one", p.Number+1))
	default:
		r.add(name, true, fmt.Sprintf("number %d of %s%s", p.Number, p.Site, previous))
		exists := func(o *siteFragment) bool { return !o.isErased() }
		if len(f.twins) > 0 || previous != "" && slices.ContainsFunc(f.previous, exists) {
			r.addRemark(name, p.Site+" has several series of numbers for its signed records: it has lost its "+
				"state directory, or its key was used elsewhere")
		}
	}
}

// findPrevious looks for the fragment whose hash p has. The remark says why there was nothing to compare.
func (f *siteFragment) findPrevious(p *siteapi.FragmentPayload) (remark string, differs bool) {
	switch {
	case p.Number <= 1, slices.ContainsFunc(f.previous, func(o *siteFragment) bool { return o.hash() == p.Previous }):
		return "", false
	case slices.ContainsFunc(f.previous, func(o *siteFragment) bool { return !o.isErased() && !f.areApart(p, o.payload()) }):
		return "", true
	case slices.ContainsFunc(f.previous, (*siteFragment).isErased):
		return "; the site's previous signed record was erased with its job", false
	}
	return "; the site's previous signed record never arrived", false
}

// nextDiffers reports whether the next fragment of the series follows another fragment than this one.
func (f *siteFragment) nextDiffers(p *siteapi.FragmentPayload) (differs bool) {
	for _, other := range f.next {
		switch next := other.payload(); {
		case next == nil:
		case next.Previous == f.hash():
			return false
		case !f.areApart(p, next):
			differs = true
		}
	}
	return differs
}
