package history

import (
	"cmp"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"
)

// Record is a set of steps.
type Record struct {
	Damage error // why some steps could not be read

	stateDir   string
	opened     time.Time
	entries    map[string]*entry // of all projects, by the names of their files
	identities map[string]string // by path
	seen       map[string]string // paths by identity

	steps     map[string]*Step          // by name
	byContent map[string][]*Product     // also those that were replaced
	byJob     map[jobContent][]*Product // likewise
	writes    map[string][]*Product     // likewise, by path; the last one is current
}

type jobContent struct{ job, sha256 string }

// Product is an output with its step.
type Product struct {
	Output
	Path string
	Step *Step

	key string // of the step
}

// New returns a record that is not stored.
func New() *Record {
	return &Record{
		opened: time.Now(), entries: map[string]*entry{}, identities: map[string]string{}, seen: map[string]string{},
		steps: map[string]*Step{}, byContent: map[string][]*Product{}, writes: map[string][]*Product{},
		byJob: map[jobContent][]*Product{},
	}
}

// Add adds a step, or its further outputs, without saving it.
func (r *Record) Add(s *Step) {
	if s.Kind == InPlace || s.Kind == olderProducts || s.Kind == decisions {
		return
	}
	r.steps[s.Name] = s
	key := s.Key()
	for path, out := range s.Outputs {
		made := &Product{out, path, s, key}
		r.byContent[out.SHA256] = append(r.byContent[out.SHA256], made)
		content := jobContent{out.Job, out.SHA256}
		r.byJob[content] = append(r.byJob[content], made)
		r.writes[path] = append(r.writes[path], made)
		slices.SortStableFunc(r.writes[path], compareDeliveries)
	}
}

func compareDeliveries(a, b *Product) int {
	return cmp.Or(cmp.Compare(a.Delivered, b.Delivered), a.Step.Started.Compare(b.Step.Started))
}

// Step returns the step with a name, or nil.
func (r *Record) Step(name string) *Step { return r.steps[name] }

// Steps returns all steps, the oldest first.
func (r *Record) Steps() []*Step { return slices.SortedFunc(maps.Values(r.steps), compareSteps) }

func compareSteps(a, b *Step) int {
	return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.Name, b.Name))
}

// At returns the last delivery to a path without links. The file can have changed since.
func (r *Record) At(path string) (Product, bool) {
	if all := r.writes[path]; all != nil {
		return *all[len(all)-1], true
	}
	return Product{}, false
}

// Writes returns all deliveries to a path without links, the oldest first. The caller must not change them.
func (r *Record) Writes(path string) []*Product { return r.writes[path] }

// HasOutputsAt reports whether a job has delivered a path without links, or a file below it.
func (r *Record) HasOutputsAt(path string) bool {
	isFound := false
	_ = filepath.WalkDir(path, func(below string, _ fs.DirEntry, _ error) error {
		if isFound = r.last(below).SHA256 != ""; isFound {
			return fs.SkipAll
		}
		return nil
	})
	return isFound
}

func (r *Record) last(path string) Product {
	made, _ := r.At(path)
	return made
}

// Current returns the paths of a step's outputs that no later job has replaced or removed.
func (r *Record) Current(s *Step) (paths []string) {
	for path, out := range s.Outputs {
		if r.last(path).Step == s && out.SHA256 != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// HasCopied reports whether a job has only copied some content from its inputs.
func (r *Record) HasCopied(job, sha256 string) bool {
	return slices.ContainsFunc(r.byContent[sha256], func(made *Product) bool { return made.Job == job && made.IsCopy })
}

// Makers returns the job that has written a file. For a file that was moved or copied within a project, it returns one
// product for each job from which the file can come.
func (r *Record) Makers(project, path string, now Content) []Product {
	if made := r.last(path); made.SHA256 == now.SHA256 {
		return []Product{made}
	}
	if now.Size == 0 {
		return nil
	}

	const clockTick = int64(50 * time.Millisecond)
	var makers []Product
	seen := map[string]bool{} // paths and jobs
	for _, made := range slices.Backward(slices.SortedFunc(slices.Values(r.byContent[now.SHA256]), compareDeliveries)) {
		isNear := IsWithin(made.Path, project) || IsWithin(made.Step.Dir, project) || IsWithin(path, made.Step.Dir)
		isOriginal := !made.IsCopy && made.Modified <= now.Modified+clockTick // no copy is older than its original
		if !isNear || !isOriginal || seen[made.Path] {
			continue
		}
		if !seen[made.Job] {
			makers = append(makers, *made)
		}
		seen[made.Path] = true
		seen[made.Job] = true
	}
	return makers
}
