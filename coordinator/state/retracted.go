package state

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/prov"
)

// Retracted returns the retracted entities among the files that a job used directly or produced. In collections that
// it produced, it looks only at the first maxReuseFiles files.
func (v *View) Retracted(j *Job) ([]string, error) {
	if some, _, err := v.Retractions(nil, 1); err != nil || len(some) == 0 {
		return nil, err
	}
	found, err := findRetracted(j, v.getRecord)
	if err != nil {
		return nil, err
	}
	spec := new(Spec)
	if _, err := v.getRecord(keySpec(j.Id), spec); err != nil {
		return nil, err
	}
	gathered, err := v.Gathered(j.Id, spec)
	if err != nil {
		return nil, err
	}
	return v.addRetractedMembers(found, append(gathered, spec.Inputs...))
}

// RetractedInputs returns the retracted entities among inputs, and among the files of those that are collections.
// Inputs by URL are left out: their content is not known yet.
func (v *View) RetractedInputs(inputs []*command.Input) ([]string, error) {
	found, err := onlyRetracted(entitiesOfInputs(inputs), v.getRecord)
	if err != nil {
		return nil, err
	}
	return v.addRetractedMembers(found, inputs)
}

func (v *View) addRetractedMembers(found []string, inputs []*command.Input) ([]string, error) {
	var collections []string
	for _, in := range inputs {
		if in.Folder != nil && in.FromJob != "" {
			collections = append(collections, entityOfInput(in))
		}
	}
	members, err := v.RetractedMembers(collections)
	for _, collection := range collections {
		for _, r := range members[collection] {
			if !slices.Contains(found, r.Entity) {
				found = append(found, r.Entity)
			}
		}
	}
	return found, err
}

// RetractedMembers returns some retractions in force of the files in collections, or in folders of them. Both are named
// by the local names of their entities. It reads all retractions, which are far fewer than a collection can have files.
func (v *View) RetractedMembers(collections []string) (map[string][]*Retraction, error) {
	const pageSize, maxOfEach = 1000, 20
	slash := strings.Trim(prov.Escape("a/a"), "a")
	members := make(map[string][]*Retraction, len(collections))
	for _, collection := range collections {
		members[collection] = nil
	}

	var cursor []byte
	for more := len(collections) > 0; more; more = cursor != nil {
		page, next, err := v.Retractions(cursor, pageSize)
		if cursor = next; err != nil {
			return nil, err
		}
		for _, r := range page {
			for end := strings.LastIndex(r.Entity, slash); end > 0; end = strings.LastIndex(r.Entity[:end], slash) {
				if have, isAsked := members[r.Entity[:end]]; isAsked && r.WithdrawnUs == 0 && len(have) < maxOfEach {
					members[r.Entity[:end]] = append(have, r)
				}
			}
		}
	}
	return members, nil
}

// EachRetraction calls visit for all retractions, including withdrawn ones, until it fails.
func (v *View) EachRetraction(visit func(*Retraction) error) error {
	for cursor := []byte(nil); ; {
		page, next, err := v.Retractions(cursor, 1000)
		for i := 0; i < len(page) && err == nil; i++ {
			err = visit(page[i])
		}
		if err != nil || next == nil {
			return err
		}
		cursor = next
	}
}

func (v *View) getRecord(k key, m proto.Message) (bool, error) { return readRecord(v.txn, k, m) }

func findRetracted(j *Job, get recordReader) ([]string, error) {
	spec, a := new(Spec), new(Attempt)
	if _, err := get(keySpec(j.Id), spec); err != nil {
		return nil, err
	}
	if _, err := get(keyAttempt(j.Id, j.ResultsEpoch), a); err != nil {
		return nil, err
	}
	gathered, err := gatheredResults(j.Id, spec, get)
	if err != nil {
		return nil, err
	}
	entities := entitiesOfInputs(append(gathered, spec.Inputs...))
	for _, e := range fetchedInputs(spec, a.Facts) {
		entities = append(entities, e.Entity)
	}
	for _, l := range a.GetFacts().GetLogs() {
		entities = append(entities, logEntity(j.Id, l))
	}
	results, err := entitiesOfResults(j, get)
	if err != nil {
		return nil, err
	}
	return onlyRetracted(append(entities, results...), get)
}

// entitiesOfInputs returns the entities of inputs, and the collections to which they belong.
func entitiesOfInputs(inputs []*command.Input) []string {
	var entities []string
	for _, in := range inputs {
		entity := entityOfInput(in)
		if entity == "" {
			continue
		}
		entities = append(entities, entity)
		if collection, _, is := strings.Cut(in.FromResult, "/"); is {
			entities = append(entities, prov.ResultID(in.FromJob, collection).Local)
		}
	}
	return entities
}

// entitiesOfResults returns the results of a job and the files of its collections.
func entitiesOfResults(j *Job, get recordReader) ([]string, error) {
	results := new(Results)
	if _, err := get(keyResults(j.Id), results); err != nil {
		return nil, err
	}
	var entities []string
	collections := map[string]bool{}
	for _, o := range results.Outputs {
		entities = append(entities, prov.ResultID(j.Id, o.Id).Local)
		if o.Collection {
			collections[o.Id] = true
		}
	}
	if len(collections) == 0 {
		return entities, nil
	}

	files := 0
	for n := range results.Parts {
		part := new(ManifestPart)
		if _, err := get(keyPart(j.Id, j.ResultsEpoch, n), part); err != nil {
			return nil, err
		}
		for _, f := range part.Files {
			if files++; files > maxReuseFiles {
				return entities, nil
			}
			if collections[f.Output] {
				entities = append(entities, prov.MemberID(j.Id, f.Output, f.Path).Local)
			}
		}
	}
	return entities, nil
}

// onlyRetracted returns the entities that are retracted, each once.
func onlyRetracted(entities []string, get recordReader) ([]string, error) {
	var found []string
	seen := map[string]bool{}
	for _, entity := range entities {
		if seen[entity] {
			continue
		}
		seen[entity] = true
		r := new(Retraction)
		known, err := get(keyRetraction(entity), r)
		if err != nil {
			return nil, err
		}
		if known && r.WithdrawnUs == 0 {
			found = append(found, entity)
		}
	}
	return found, nil
}
