package rocrate

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// metadataCheck compares the stored metadata of a crate with the entities that follow from its records. Layout, order
// and prose do not matter.
type metadataCheck struct {
	stored *graphReader
	edit   string // the first addition or change that contradicts no record
	edits  int
}

// checkMetadata returns a warning, or "". It fails if the metadata lack or contradict a fact of the records.
func (c *checker) checkMetadata() (warning string, err error) {
	f, err := c.open(metadataFile)
	if err != nil {
		return "", err
	}
	defer f.Close()

	// The largest entity is the root, which refers to every file and job.
	m := &metadataCheck{stored: newGraphReader(f, maxItems+2*(c.items+c.Report.Jobs))}
	if err := m.stored.begin(); err != nil {
		return "", fmt.Errorf("%s: %w", metadataFile, err)
	}

	g := &entityWriter{ids: map[string]bool{}, visit: m.compare}
	g.addDescriptor()
	err = c.addEntities(g, &c.contents)
	if err == nil {
		err = m.checkAdditions(c.hasPlace)
	}
	if err != nil {
		return "", fmt.Errorf("%s does not match the crate's other files: %w", metadataFile, err)
	}

	if m.edit == "" {
		return "", nil
	}
	return fmt.Sprintf("%s has edits that the records do not confirm (%d in all); the first one is %s",
		metadataFile, m.edits, m.edit), nil
}

func (m *metadataCheck) noteEdit(format string, args ...any) {
	m.edits++
	if m.edit == "" {
		m.edit = fmt.Sprintf(format, args...)
	}
}

// recordedProperties are the properties that the records state completely, so their absence is a fact too.
var recordedProperties = []string{"result", "object", "value", "participant", "error"}

func (m *metadataCheck) compare(want entity) error {
	id := want.id()
	got, err := m.stored.take(id)
	if err != nil {
		return err
	}
	if got == nil {
		return m.checkAbsent(want)
	}

	got["@id"] = id     // take has compared it
	if id == pageFile { // these state no fact, and libraries write them in their own way
		for _, key := range []string{"@type", "about", "encodingFormat"} {
			delete(want, key)
			delete(got, key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if err := m.compareProperty(want, key, valuesOf(got[key])); err != nil {
			return err
		}
		delete(got, key)
	}
	for _, key := range slices.Sorted(maps.Keys(got)) {
		if slices.Contains(recordedProperties, key) && len(valuesOf(got[key])) > 0 {
			return fmt.Errorf("the entity %.200q has the property %q, but the crate's job records do not confirm it", id, key)
		}
		m.noteEdit("the property %.100q of %.200q", key, id)
	}
	return nil
}

// checkAbsent is for an entity that the metadata lack.
func (m *metadataCheck) checkAbsent(want entity) error {
	switch {
	case want.id() == noLicenceID || want.id() == pageFile:
		m.noteEdit("the removal of %q", want.id())
		return nil
	case want["@type"] == "File":
		return fmt.Errorf("the file %.200q was added to or removed from the crate, or its metadata entry was removed", want["name"])
	}
	return fmt.Errorf("the entity %.200q is missing", want.id())
}

func (m *metadataCheck) compareProperty(e entity, key string, got []value) error {
	if _, isProse := e[key].(prose); isProse {
		return nil
	}
	want := valuesOf(e[key])
	if slices.Equal(got, want) {
		return nil
	}

	added, missing := without(got, want), without(want, got)
	// RO-Crate recommends not to list the page as a part, so ro-crate-py removes it there.
	missing = slices.DeleteFunc(missing, func(v value) bool { return v.isReference && v.text == pageFile })
	isOrdered := key == "value" // of a parameter
	if len(added)+len(missing) == 0 && !isOrdered {
		return nil
	}

	missing = slices.DeleteFunc(missing, func(v value) bool { return v.isReference && v.text == noLicenceID })
	publisherMayChange := e.id() == "./" && (key == "description" || key == "datePublished")
	if publisherMayChange || len(missing) == 0 && isExtensible(e, key) {
		m.noteEdit("the property %q of %.200q", key, e.id())
		return nil
	}

	if !isOrdered && len(missing) > 0 { // lists of files are long
		got, want = added, missing
	}
	return fmt.Errorf("the property %q of %.200q is %.200s, but should be %.200s", key, e.id(), fmt.Sprint(got), fmt.Sprint(want))
}

// isExtensible reports whether a further value of a property adds to the records. A further author of the crate does;
// a further result of a job contradicts them.
func isExtensible(e entity, key string) bool {
	return e.id() == "./" || slices.Contains([]string{"@type", "conformsTo", "citation", "encodingFormat"}, key)
}

// checkAdditions reads what is left when all entities of the records have been compared.
func (m *metadataCheck) checkAdditions(hasPlace func(string) bool) error {
	for {
		e, err := m.stored.takeAny()
		if err != nil {
			return err
		}
		if e == nil {
			break
		}

		// No record names the tables, so only their entities show that one was removed.
		place, _ := url.PathUnescape(e.id())
		if strings.HasPrefix(place, "tables/") && e["sha256"] != nil && !hasPlace(place) {
			return fmt.Errorf("the file %.200q is missing", place)
		}
		for _, result := range valuesOf(e["result"]) {
			if place, _ := url.PathUnescape(result.text); strings.HasPrefix(place, "results/") {
				return fmt.Errorf("the entity %.200q claims the result %.200q, but the crate has no record of "+
					"such a job", e.id(), place)
			}
		}
		m.noteEdit("the entity %.200q", e.id())
	}

	context := valuesOf(m.stored.context)
	isOfLibrary := slices.Equal(context, valuesOf(contextCrate)) // ro-crate-py keeps no other context
	if !isOfLibrary && !slices.Equal(context, valuesOf([]string{contextCrate, contextRun})) {
		m.noteEdit("the @context")
	}
	if m.stored.hasOtherKeys {
		m.noteEdit("a key next to the @graph")
	}
	return nil
}

// value is one value of a property.
type value struct {
	text        string
	isReference bool
}

func (v value) String() string { return fmt.Sprintf("%q", v.text) }

// valuesOf returns the values of a property that was built or decoded. In JSON-LD, a list of one value is that value.
func valuesOf(property any) []value {
	switch p := property.(type) {
	case nil:
		return nil
	case string:
		return []value{{text: p}}
	case reference:
		return []value{{text: plainID(p.ID), isReference: true}}
	case map[string]any:
		if id, isText := p["@id"].(string); isText && len(p) == 1 {
			return valuesOf(reference{id})
		}
	case []string:
		return valuesOfList(p)
	case []reference:
		return valuesOfList(p)
	case []any:
		return valuesOfList(p)
	}
	return []value{{text: fmt.Sprint(property)}}
}

func valuesOfList[T any](list []T) (all []value) {
	for _, item := range list {
		all = append(all, valuesOf(item)...)
	}
	return all
}

// without returns the values of a that b lacks.
func without(a, b []value) (rest []value) {
	inB := make(map[value]bool, len(b))
	for _, v := range b {
		inB[v] = true
	}

	for _, v := range a {
		if !inB[v] {
			rest = append(rest, v)
		}
	}
	return rest
}
