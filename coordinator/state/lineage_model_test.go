package state

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/prov"
)

// expectedIndexes has the expected provenance indexes: keys with a description of their values.
type expectedIndexes map[string]string

func (l expectedIndexes) addUse(j *Job, entity, role string) {
	k := string(keyUse(entity, j))
	l[k] = strings.TrimPrefix(l[k]+","+role, ",")
	roles := strings.Split(l[k], ",")
	slices.Sort(roles)
	l[k] = strings.Join(slices.Compact(roles), ",")
}

func (l expectedIndexes) addOccurrence(sha, entity, what string) {
	l[string(keyOccurrence(sha, entity))] = what
}

func (l expectedIndexes) addSearchKey(j *Job, kind byte, texts ...string) {
	l[string(keySearch(j, kind, texts...))] = ""
}

// checkProvenanceIndexes compares the provenance indexes with those that follow from the records. No job may wait for a
// purge.
func checkProvenanceIndexes(t rapid.TB, s *Store) {
	want, got := expectedIndexes{}, expectedIndexes{}
	err := s.View(func(v *View) error {
		heads, err := readAll[Job](v, newKey(tagJob))
		if err != nil {
			return err
		}
		for _, j := range heads {
			if err := want.addJob(v, j); err != nil {
				return err
			}
		}
		return v.forEach(nil, nil, func(item *badger.Item) (bool, error) {
			k := string(item.KeyCopy(nil))
			value, err := item.ValueCopy(nil)
			switch {
			case k[0] == tagUse:
				roles := strings.Split(string(value), ",")
				slices.Sort(roles)
				got[k] = strings.Join(roles, ",")
			case k[0] == tagSearch && !isKindOfIndexKeys(k[1]):
				got[k] = ""
			case k[0] == tagOccurrence:
				r := new(OccurrenceRecord)
				if err := proto.Unmarshal(value, r); err != nil {
					return false, err
				}
				got[k] = describeOccurrence(r)
				if r.Kind != OccurrenceRecord_INPUT {
					break
				}
				if _, err := v.readText(keyUse(r.Entity, headOrEmpty(v, r.Job))); err != nil {
					t.Fatalf("%v: its job does not use it: %v", r, err)
				}
			}
			return true, err
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	if !maps.Equal(want, got) {
		for _, k := range slices.Sorted(maps.Keys(want)) {
			if got[k] != want[k] {
				t.Logf("%q: %q, want %q", k, got[k], want[k])
			}
		}
		for _, k := range slices.Sorted(maps.Keys(got)) {
			if _, has := want[k]; !has {
				t.Logf("%q: %q, want nothing", k, got[k])
			}
		}
		t.Fatal("the lineage does not follow from the records")
	}
}

func describeOccurrence(r *OccurrenceRecord) string {
	if r.Kind == OccurrenceRecord_INPUT {
		return "INPUT " + r.Entity // of any job that uses it
	}
	return fmt.Sprint(r.Kind, r.Job, r.Epoch, r.Entity, r.Part, r.Output, r.Path)
}

// addJob adds the index keys that follow from one job's records.
func (l expectedIndexes) addJob(v *View, j *Job) error {
	spec, err := v.Spec(j.Id)
	if err != nil {
		spec = new(Spec) // purged
	}
	attempts, err := v.Attempts(j.Id)
	if err != nil {
		return err
	}
	l.addFiles(v, j)
	known := j.QueuedUs > 0 || j.Deleted
	for _, in := range spec.Inputs {
		if in.Source == command.Input_JOB {
			sum := in.Sha256
			results, _ := v.Results(in.FromJob)
			if in.Gone && len(results.GetOutputs()) > 0 {
				sum = results.Outputs[0].Sha256
			}
			if source := headOrEmpty(v, in.FromJob); source.Deleted && len(results.GetGone()) == 0 {
				entity := prov.ResultID(in.FromJob, in.FromResult).Local
				l.addOccurrence(sum, entity, fmt.Sprint("RESULT", in.FromJob, source.ResultsEpoch, entity, 0, "", ""))
			}
			if known {
				l.addUse(j, prov.ResultID(in.FromJob, in.FromResult).Local, in.Name)
			}
		}
		if in.Upload != "" && known && in.Gone {
			l.addUse(j, prov.UploadID(in.Upload).Local, in.Name)
		} else if in.Upload != "" && known {
			l.addFetched(j, prov.UploadID(in.Upload).Local, in.Sha256, in.Name)
		}
	}
	for _, e := range spec.Externals {
		l.addFetched(j, e.Entity, e.Sha256, e.Role)
	}
	for _, a := range attempts {
		l.addAttempt(j, spec, a)
	}
	if isFinal(j) && !j.Deleted {
		for _, p := range spec.Parameters {
			for _, value := range p.Values {
				l.addSearchKey(j, searchParameter, j.Definition, p.Name, value)
			}
		}
		if !slices.ContainsFunc(spec.Parameters, func(p *command.Parameter) bool { return p.Name == "n" }) {
			l.addSearchKey(j, searchParameter, j.Definition, "n", "7")
		}
	}
	return nil
}

func (l expectedIndexes) addFetched(j *Job, entity, sha, role string) {
	l.addUse(j, entity, role)
	l.addOccurrence(sha, entity, "INPUT "+entity)
}

func (l expectedIndexes) addAttempt(j *Job, spec *Spec, a *Attempt) {
	if isFinal(j) && !j.Deleted {
		l.addSearchKey(j, searchSite, a.Site)
	}
	if a.isOpen() || j.Deleted {
		return
	}
	f := a.GetFacts()
	if isFinal(j) && f.GetImage() != "" {
		l.addSearchKey(j, searchImage, f.Image)
		l.addSearchKey(j, searchSoftware, f.Software[0].Name, f.Software[0].Version)
	}
	if a.MayResume {
		return
	}
	n := 0 // of the inputs by URL, which the transfers are in the tests
	for _, in := range spec.Inputs {
		if in.Url == "" {
			continue
		}
		if n < len(f.GetTransfers()) {
			sum := f.Transfers[n].Sha256
			l.addFetched(j, prov.ExternalID(in.Url, sum).Local, sum, in.Name)
		}
		n++
	}
	for _, log := range f.GetLogs() {
		if log.Size > 0 {
			entity := prov.ResultID(j.Id, log.Name).Local
			l.addOccurrence(log.Sha256, entity, fmt.Sprint("LOG", j.Id, a.Epoch, entity, 0, "", ""))
		}
	}
}

func (l expectedIndexes) addFiles(v *View, j *Job) {
	for epoch := range j.Epoch + 2 {
		for part := range int32(3) {
			p, err := readOne(v, keyPart(j.Id, epoch, part), new(ManifestPart))
			if err != nil {
				continue
			}
			for _, f := range p.Files {
				l.addOccurrence(f.Sha256, prov.MemberID(j.Id, f.Output, f.Path).Local,
					fmt.Sprint("FILE", j.Id, epoch, "", part, f.Output, f.Path))
			}
		}
	}
}

// headOrEmpty returns a job, or one with an impossible id if it does not exist.
func headOrEmpty(v *View, id string) *Job {
	j, err := v.JobOrDeleted(id)
	if err != nil {
		return &Job{Id: strings.Repeat("x", ids.JobLen)}
	}
	return j
}
