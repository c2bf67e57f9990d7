package rocrate

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"consort/shared/filelist"
	"consort/shared/packages"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

const (
	studyFile    = "record/study.json"
	metadataFile = "ro-crate-metadata.json"
	pageFile     = "ro-crate-preview.html"
)

// FolderDir begins the Path of an Item of the kind OfFolder. The stored path follows.
const FolderDir = "folder/"

// Kind is what an Item is.
type Kind int

// The kinds of items.
const (
	OfSource Kind = iota
	OfFolder      // of a script
	OfPackage
	OfInput
	OfResult
)

// Item is a file that the crate of a study can have. Its place follows from the records alone.
type Item struct {
	userapi.RecordFile
	Kind    Kind
	Place   string               // in the crate
	Name    string               // as its author knows it
	Input   *userapi.RecordInput // with OfInput
	Package *packages.Package    // with OfPackage
	Stays   bool                 // a result that its site has not sent
}

// SafeName makes one part of a path of any text.
func SafeName(text string) string {
	return usertext.Clip(strings.Join(safeParts(text), "_"), 100)
}

// Numbered returns a SafeName that begins with the number of one of some things, so that it is unique.
func Numbered(i, of int, name string) string {
	return strings.TrimRight(fmt.Sprintf("%0*d-%s", len(strconv.Itoa(of)), i+1, SafeName(name)), ". ")
}

func (s *Study) stepName(step int) string {
	return Numbered(step, len(s.Steps), study.StepName(&s.Steps[step]))
}

func (s *Study) jobsFile(step int) string { return "record/" + s.stepName(step) + ".jsonl" }

// TableFile returns the place of the table of a sweep.
func (s *Study) TableFile(step int) string { return "tables/" + s.stepName(step) + ".ecsv" }

// Documents returns the places of the files that an export writes in addition to the items.
func (s *Study) Documents() (places []string) {
	for step := range s.Steps {
		if s.Steps[step].Sweep != "" {
			places = append(places, s.TableFile(step))
		}
		places = append(places, s.jobsFile(step))
	}
	return append(places, studyFile, metadataFile, pageFile)
}

// placer gives the files of one folder places that differ on every system.
type placer struct {
	dir   string
	taken pathSet
}

func (p *placer) item(kind Kind, f userapi.RecordFile) Item { return p.itemAt(f.Path, kind, f) }

func (p *placer) itemAt(name string, kind Kind, f userapi.RecordFile) Item {
	if p.taken == nil {
		p.taken = pathSet{}
	}
	path := strings.Join(safeParts(usertext.Clip(name, 1024)), "/")
	if !p.taken.add(path, false) {
		path = fmt.Sprintf("~%d/%s", len(p.taken), path)
		p.taken.add(path, false)
	}
	return Item{RecordFile: f, Kind: kind, Place: p.dir + "/" + path, Name: name}
}

// CodeItems returns the items of the i-th code. Before AddSource, these are only its own files.
func (s *Study) CodeItems(i int) (all []Item) {
	code := &s.Codes[i]
	name, version := study.SplitRef(code.Ref)
	own := placer{dir: "codes/" + Numbered(i, len(s.Codes), name+"-"+version)}
	for _, f := range code.Files {
		all = append(all, own.item(OfSource, userapi.RecordFile{Path: f.Path, SHA256: f.SHA256, Size: f.Size}))
	}
	source := s.sources[code.Ref]
	if source == nil {
		return all
	}
	for _, f := range source.Folder {
		if !filelist.IsFolder(f.Path) {
			name := s.NameOf(code.Ref, f.Path)
			item := own.itemAt(FolderDir+name, OfFolder, userapi.RecordFile{Path: FolderDir + f.Path, SHA256: f.SHA256, Size: f.Size})
			item.Name = name
			all = append(all, item)
		}
	}
	for _, p := range source.Definition.Lock.All() {
		place := fmt.Sprintf("packages/%.16s/%s", p.SHA256, p.File)
		file := userapi.RecordFile{Path: p.File, SHA256: p.SHA256, Size: p.Size}
		all = append(all, Item{RecordFile: file, Kind: OfPackage, Place: place, Name: p.File, Package: &p})
	}
	return all
}

// inputItems returns nothing for an input that the job before has, too.
func inputItems(in *userapi.RecordInput) (all []Item) {
	files := in.Files
	if !in.IsList {
		files = []userapi.RecordFile{{Path: cmp.Or(in.FileName, in.Name), SHA256: in.SHA256, Size: in.Size}}
	}
	own := placer{dir: "inputs/" + SafeName(usertext.Clip(in.SHA256, 16))}
	for i := 0; i < len(files) && !in.Again; i++ {
		if files[i].SHA256 != "" {
			item := own.item(OfInput, files[i])
			item.Input = in
			all = append(all, item)
		}
	}
	return all
}

// ResultItems returns the files of a job, in a folder and under their stored paths.
func ResultItems(dir string, j *userapi.JobRecord) []Item {
	return resultItems(dir, j, func(stored string) string { return stored })
}

func resultItems(dir string, j *userapi.JobRecord, nameOf func(stored string) string) (all []Item) {
	own := placer{dir: dir}
	for _, f := range study.Manifest(j) {
		if f.SHA256 != "" {
			item := own.itemAt(nameOf(f.Path), OfResult, f)
			_, item.Stays = j.Stays[f.Output]
			all = append(all, item)
		}
	}
	return all
}

// JobItems is a job with the items of its inputs and results.
type JobItems struct {
	*userapi.JobRecord
	Step  int
	Items []Item
}

// EachJob calls visit for the jobs of a step.
func (s *Study) EachJob(step int, visit func(JobItems) error) error {
	n, dir := 0, "results/"+s.stepName(step)
	for j, err := range s.Jobs(step) {
		if err != nil {
			return err
		}
		own, items := dir, []Item(nil)
		if s.Steps[step].Sweep != "" {
			own += "/" + Numbered(n, s.Steps[step].Jobs, j.Row)
		}
		for i := range j.Inputs {
			items = append(items, inputItems(&j.Inputs[i])...)
		}
		results := resultItems(own, j, func(stored string) string { return s.NameOf(j.Code, stored) })
		if err := visit(JobItems{j, step, append(items, results...)}); err != nil {
			return err
		}
		n++
	}
	return nil
}
