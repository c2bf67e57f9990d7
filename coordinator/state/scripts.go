package state

import (
	"hash/crc32"
	"iter"
	"math/bits"
	"strconv"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
)

// The kinds of tagScriptPart. The jobs and sweeps whose record needs a version are in tagDraftJob.
const (
	scriptLast      = 'n' // text:name text:""            its highest version ever
	scriptDigest    = 'd' // text:name text:digest        the version with that digest
	scriptSignature = 's' // text:name text:version sha   the signature of a request
	scriptUse       = 'u' // text:name text:version id    jobs and sweeps that need its folder
	scriptDue       = 'e' // u64:time name@version        when to look whether it is needed; 0: at once
	scriptSources   = 'o' // text:name text:version text  command.StoreSources, by its SHA-256
	scriptMaker     = 'm' // text:maker sha name@version  sources, by each of their Makers
)

func scriptKey(kind byte, name, text string) key {
	return append(newKey(tagScriptPart), kind).text(name).text(text)
}

func keyScript(name, version string) key {
	number, _ := strconv.ParseInt(version, 10, 64) // no version has the number 0
	return newKey(tagScript).text(name).newest(number)
}

func keyScriptDue(us int64, name, version string) key {
	return append(newKey(tagScriptPart), scriptDue).u64(uint64(us)).raw(name + "@" + version)
}

// afterDigests sorts the references of scripts after those of published definitions.
const afterDigests = "~"

func scriptHolder(d *Definition) holder { return definitionHolder(afterDigests + d.Ref()) }

// scriptKeysOf returns the index keys by which a sweep keeps its script. Its rows may have no jobs yet.
func scriptKeysOf(s *Sweep) []key {
	if !s.IsVisible() || !ids.IsScript(s.Definition) {
		return nil
	}
	keys := []key{prefixDraftJobs(s.Definition, s.DefinitionVersion).raw(s.Id)}
	if !s.Expired {
		keys = append(keys, scriptKey(scriptUse, s.Definition, s.DefinitionVersion).raw(s.Id))
	}
	return keys
}

func (v *View) eachScript(prefix key, more func(*Definition) bool) error {
	return v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		d := new(Definition)
		err := item.Value(func(value []byte) error { return proto.Unmarshal(value, d) })
		return err == nil && more(d), err
	})
}

func (v *View) newestScript(name string) (found []*Definition, err error) {
	err = v.eachScript(newKey(tagScript).text(name), func(d *Definition) bool {
		found = append(found, d)
		return false
	})
	return found, err
}

// ScriptVersions yields the versions of a script, newest first.
func (v *View) ScriptVersions(name string) iter.Seq2[*Definition, error] {
	return func(yield func(*Definition, error) bool) {
		err := v.eachScript(newKey(tagScript).text(name), func(d *Definition) bool { return yield(d, nil) })
		if err != nil {
			yield(nil, err)
		}
	}
}

// ScriptNames returns the wanted names among the scripts of all owners, including scripts that have no version left.
func (v *View) ScriptNames(wants func(name string) bool) (names []string, err error) {
	prefix := append(newKey(tagScriptPart), scriptLast)
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		name, _, _ := strings.Cut(string(item.Key()[len(prefix):]), "\x00")
		if wants(name) {
			names = append(names, name)
		}
		return true, nil
	})
	return names, err
}

// JobsOfScript returns the ids of the jobs of a version, oldest first. Some may be deleted.
func (v *View) JobsOfScript(name, version string) (jobs []string, err error) {
	prefix := prefixDraftJobs(name, version)
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		if id := string(item.Key()[len(prefix):]); ids.ValidJob(id) {
			jobs = append(jobs, id)
		}
		return true, nil
	})
	return jobs, err
}

// ScriptsByLock returns one version of a script for each lock that any has.
func (v *View) ScriptsByLock() (found []*Definition, err error) {
	seen := map[string]bool{"": true}
	err = v.eachScript(newKey(tagScript), func(d *Definition) bool {
		if !seen[d.Lock] {
			found, seen[d.Lock] = append(found, d), true
		}
		return true
	})
	return found, err
}

// ScriptWithDigest returns a version of a script, or ErrNotFound.
func (v *View) ScriptWithDigest(name, digest string) (*Definition, error) {
	version, err := v.readText(scriptKey(scriptDigest, name, digest))
	if err != nil {
		return nil, err
	}
	return v.Definition(name, version)
}

// ScriptSignature returns the signature of a request to a version of a script, or ErrNotFound.
func (v *View) ScriptSignature(d *Definition, request string) (string, error) {
	return v.readText(scriptKey(scriptSignature, d.Name, d.Version).sha(request))
}

// IsInFolder reports whether a file is stored for the folder of a script.
func (v *View) IsInFolder(d *Definition, sha string) bool {
	return len(d.Folder) > 0 && v.isInSet(d.PublishedBy, d.Folder[PartOf(sha, len(d.Folder))], sha)
}

const maxFolderParts = 128

// FolderParts returns into how many parts the files of a script are divided.
func FolderParts(files int) int { return min(maxFolderParts, 1<<bits.Len(uint(files/PackagesAtOnce))) }

// PartOf returns the part of a file.
func PartOf(sha string, parts int) int { return int(crc32.ChecksumIEEE([]byte(sha)) % uint32(parts)) }

// IsSetInUse reports whether a version needs a set of an owner, which is then whole.
func (v *View) IsSetInUse(owner, set string) bool {
	found, _ := readOne(v, keyPackageSet(owner, set), new(PackageSet))
	return found.GetVersions() > 0 && found.OfFolder
}

// DueScripts returns the commands for some versions that may not be needed any more.
func (v *View) DueScripts(passedUs int64, limit int) (due []*command.ExpireScript, err error) {
	prefix := append(newKey(tagScriptPart), scriptDue)
	err = v.forEach(prefix, nil, func(item *badger.Item) (bool, error) {
		rest := item.Key()[len(prefix):]
		c := &command.ExpireScript{DueUs: int64(keyU64(rest))}
		if c.Name, c.Version, _ = strings.Cut(string(rest[8:]), "@"); c.DueUs > passedUs {
			return false, nil
		}
		due = append(due, c)
		return len(due) < limit, nil
	})
	return due, err
}
