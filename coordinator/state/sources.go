package state

import (
	"errors"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// Sources say where the files of a script come from; see package projectfiles. They are a stored file that any number of
// jobs can name, and that lives as long as the record of the script's version.

// UnknownSources is why a job that names other sources is refused.
const UnknownSources = "these sources (the git commit and earlier jobs that the files came from) were not stored " +
	"for this version of the script"

// maxMakers limits the index keys of one file of sources.
const maxMakers = 200

// makerLengths are the lengths to which ShortenMakers cuts job ids. An id begins with its time, so the shorter lengths
// stand for all jobs of 33 seconds, of 9 hours, and of 13 months.
var makerLengths = []int{ids.JobLen, 8, 6, 4}

// ShortenMakers returns StoreSources.Makers for the ids of some jobs. The rows of a large sweep need only a few keys.
func ShortenMakers(jobs []string) []string {
	starts := slices.Sorted(slices.Values(jobs))
	for _, length := range makerLengths {
		for i := range starts {
			starts[i] = starts[i][:length]
		}
		starts = slices.Compact(starts)
		if len(starts) <= maxMakers {
			break
		}
	}
	return starts
}

func keySources(name, version, sha string) key {
	return scriptKey(scriptSources, name, version).text(sha)
}

func prefixMaker(maker string) key { return append(newKey(tagScriptPart), scriptMaker).text(maker) }

func keyMaker(maker string, c *command.StoreSources) key {
	return prefixMaker(maker).sha(c.Sha256).raw(c.Name + "@" + c.Version)
}

func sourcesHolder(d *Definition) holder {
	return definitionHolder(afterDigests + d.Ref() + " sources")
}

func (t *tx) storeSources(c *command.StoreSources) *command.Result {
	d := t.script(c.GetName(), c.GetVersion())
	isTooLong := func(maker string) bool { return len(maker) > ids.JobLen }
	switch {
	case d == nil || d.PublishedBy != t.principal:
		return refuse(command.Result_NOT_FOUND, "you have no such script")
	case len(d.Folder) == 0:
		return refuse(command.Result_INVALID, ScriptExpired)
	case !ids.ValidSHA256(c.Sha256), c.Size <= 0, len(c.Makers) > maxMakers, slices.ContainsFunc(c.Makers, isTooLong):
		return refuse(command.Result_INVALID, "the sources are malformed")
	}

	if k := keySources(c.Name, c.Version, c.Sha256); !t.has(k) {
		t.put(k, c)
		t.addReference(sourcesHolder(d), c.Sha256, c.Size)
		for _, maker := range c.Makers {
			t.putIndex(keyMaker(maker, c))
		}
		if refusal := t.addLimitedBytes(d.PublishedBy, t.countSources(d, c, 1)); refusal != nil {
			return refusal
		}
	}
	return new(command.Result)
}

// countSources is countScript for sources.
func (t *tx) countSources(d *Definition, c *command.StoreSources, change int64) int64 {
	file := []*command.Input{{Sha256: c.Sha256, Size: c.Size}}
	return change * (scriptFileBytes*int64(1+len(c.Makers)) + t.countJobOf(d.PublishedBy, file, change))
}

// chooseSources sets the sources of a new job.
func (t *tx) chooseSources(c *command.CreateJob, spec *Spec) *command.Result {
	switch {
	case c.Sources == "", c.Failure != "":
	case ids.ValidSHA256(c.Sources) && t.has(keySources(c.Definition, c.Version, c.Sources)):
		spec.Sources = c.Sources
	default:
		return refuse(command.Result_INVALID, UnknownSources)
	}
	return nil
}

// removeSources removes some of the sources of a version, and reports whether all are removed.
func (t *tx) removeSources(d *Definition) bool {
	const atOnce = 3
	keys := t.storedKeys(scriptKey(scriptSources, d.Name, d.Version), atOnce)
	for _, k := range keys {
		c := new(command.StoreSources)
		t.get(k, c)
		for _, maker := range c.Makers {
			t.delete(keyMaker(maker, c))
		}
		t.addBytes(d.PublishedBy, t.countSources(d, c, -1), 0)
		t.removeReference(sourcesHolder(d), c.Sha256)
		t.delete(k)
	}
	return len(keys) < atOnce
}

// Sources returns the record of some sources of a version, or nil.
func (v *View) Sources(name, version, sha string) (*command.StoreSources, error) {
	found, err := readOne(v, keySources(name, version, sha), new(command.StoreSources))
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return found, err
}

// SourcesOf returns all sources of a version.
func (v *View) SourcesOf(name, version string) ([]*command.StoreSources, error) {
	return readAll[command.StoreSources](v, scriptKey(scriptSources, name, version))
}

// SourcesRef names the sources of a version of a script.
type SourcesRef struct{ Name, Version, SHA256 string }

// MakerStarts returns the texts under which SourcesWithMaker can have a job.
func MakerStarts(job string) (starts []string) {
	for _, length := range makerLengths {
		starts = append(starts, job[:length])
	}
	return starts
}

// SourcesWithMaker returns the sources that have a text among their Makers.
func (v *View) SourcesWithMaker(start string) (found []SourcesRef, err error) {
	prefix := prefixMaker(start)
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		rest := item.Key()[len(prefix):]
		name, version, _ := strings.Cut(string(rest[32:]), "@")
		found = append(found, SourcesRef{name, version, hexSHA(rest[:32])})
		return true, nil
	})
	return found, err
}
