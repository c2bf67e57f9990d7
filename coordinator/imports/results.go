package imports

import (
	"cmp"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/attempts"
	"consort/coordinator/command"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/userapi"
)

// partBytes is the size after which a part of a manifest gets no more files. The last part shares a command with its job.
const partBytes = 16 << 10

// addResults makes the outputs and the manifest: the main result first, then the declared ones, then all others. In a
// repair, the outputs have all files, and the parts only the new ones.
func (j *preparedJob) addResults() error {
	if len(j.given.Results) > attempts.MaxFiles {
		return problemf("the job has %d result files; the limit is %d", len(j.given.Results), attempts.MaxFiles)
	}
	var added []*command.File
	for _, given := range j.given.Results {
		if !j.held.lacksResult(given) {
			continue
		}
		f, err := j.resultFile(&given)
		if err != nil {
			return err
		}
		added = append(added, f)
	}

	var names []string
	byName := map[string][]*command.File{}
	for _, f := range j.held.resultsWith(added) {
		if byName[f.Output] == nil {
			names = append(names, f.Output)
		}
		byName[f.Output] = append(byName[f.Output], f)
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(j.place(a), j.place(b)) })

	for _, name := range names {
		out, err := j.output(name, byName[name])
		if err != nil {
			return err
		}
		j.body.Outputs = append(j.body.Outputs, out)
		for _, f := range byName[name] {
			if !slices.Contains(j.held.results[f.Path], f) {
				j.addToManifest(out, f)
			}
		}
	}
	return nil
}

func (j *preparedJob) addToManifest(out *command.Output, f *command.File) {
	if len(j.parts) == 0 || j.partSize > partBytes || j.partFiles == command.MaxImportedPart {
		j.parts = append(j.parts, new(command.ImportedPart))
		j.partSize, j.partFiles = 0, 0
	}
	j.partSize += proto.Size(f)
	j.partFiles++

	part := j.parts[len(j.parts)-1]
	if isGone(f) {
		part.Gone = append(part.Gone, f)
	} else {
		part.Files = append(part.Files, f)
	}
	if out.Collection && !slices.Contains(part.Collections, out.Id) {
		part.Collections = append(part.Collections, out.Id)
	}
}

func isGone(f *command.File) bool { return f.Sha256 == "" }

func (j *preparedJob) place(result string) int {
	outputs := j.definition.Outputs
	switch i := slices.IndexFunc(outputs, func(o definition.Output) bool { return o.Name == result }); {
	case i < 0:
		return len(outputs)
	case outputs[i].Main:
		return -1
	default:
		return i
	}
}

func (j *preparedJob) resultFile(f *userapi.ImportedFile) (*command.File, error) {
	declared := j.definition.Output(f.Name)
	output := f.Name
	if declared == nil && (!ids.ValidField(output) || definition.IsReservedOutput(output)) {
		output = j.otherResults()
	}
	name := resultPath(f.FileName)
	if filelist.CheckPath(name) != nil {
		return nil, problemf("result %s: %.200q cannot be the name of a file", f.Name, f.FileName)
	}
	if name != f.FileName {
		j.notef("result %s: the file %.200q is called %s here", f.Name, f.FileName, name)
	}
	if earlier := j.held.outputOfGone(name, output); earlier != "" {
		output = earlier
	} else if j.held.isSingle[output] { // other jobs know that result as one file
		output = j.otherResults()
	}
	size, err := j.stored("result", f)
	mediaType := f.ContentType
	if mediaType == "" && declared != nil {
		mediaType = declared.TypeOf(name)
	}
	return &command.File{
		Output: output, Path: name, Sha256: f.SHA256, Size: size, ContentType: cmp.Or(mediaType, definition.AnyType),
		FormerId: f.FormerID, FormerHash: f.FormerHash,
	}, err
}

// resultPath returns the path that a result file has here.
func resultPath(fileName string) string {
	if filelist.CheckPath(fileName) != nil {
		return storedName(fileName)
	}
	return fileName
}

// otherResults returns the name of the collection that has the files of results whose names are not valid here.
func (j *preparedJob) otherResults() string {
	name := "other_results"
	for j.definition.Output(name) != nil {
		name += "_"
	}
	return name
}

// output describes the result with some files, and sorts them.
func (j *preparedJob) output(name string, files []*command.File) (*command.Output, error) {
	first, declared := files[0], j.definition.Output(name)
	out := &command.Output{Id: name, ContentType: first.ContentType}
	for _, f := range files {
		if isGone(f) {
			out.GoneFiles++
		} else {
			out.Files++
		}
	}
	if len(files) == 1 && name != j.otherResults() && (declared == nil || !declared.IsCollection()) {
		out.FileName, out.Sha256, out.Size = path.Base(first.Path), first.Sha256, first.Size
		out.FormerId, out.FormerHash = first.FormerId, first.FormerHash
		return out, nil
	}

	slices.SortFunc(files, func(a, b *command.File) int { return cmp.Compare(a.Path, b.Path) })
	var entries []filelist.Entry
	for _, f := range files {
		if f.ContentType != out.ContentType {
			out.ContentType = definition.AnyType
		}
		if !isGone(f) {
			entries = append(entries, filelist.Entry{Path: f.Path, SHA256: f.Sha256})
			out.Size += f.Size
		}
	}
	out.Collection = true
	if len(entries) == 0 {
		return out, nil
	}
	list, err := filelist.New(entries)
	if err != nil {
		return nil, problemf("result %s: %v", name, err)
	}
	out.Sha256 = list.Hash()
	return out, nil
}
