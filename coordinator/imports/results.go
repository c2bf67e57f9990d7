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

// addResults makes the outputs and the manifest: the main result first, then the declared ones, then all others.
func (j *preparedJob) addResults() error {
	if len(j.given.Results) > attempts.MaxFiles {
		return problemf("the job has %d result files; the limit is %d", len(j.given.Results), attempts.MaxFiles)
	}
	var names []string
	byName := map[string][]*command.File{}
	for _, given := range j.given.Results {
		f, err := j.resultFile(&given)
		if err != nil {
			return err
		}
		if byName[f.Output] == nil {
			names = append(names, f.Output)
		}
		byName[f.Output] = append(byName[f.Output], f)
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(j.place(a), j.place(b)) })

	size := 0
	for _, name := range names {
		out, err := j.output(name, byName[name])
		if err != nil {
			return err
		}
		j.body.Outputs = append(j.body.Outputs, out)
		for _, f := range byName[name] {
			if len(j.parts) == 0 || size > partBytes || len(j.parts[len(j.parts)-1].Files) == command.MaxImportedPart {
				j.parts, size = append(j.parts, new(command.ImportedPart)), 0
			}
			part := j.parts[len(j.parts)-1]
			part.Files, size = append(part.Files, f), size+proto.Size(f)
			if out.Collection && !slices.Contains(part.Collections, name) {
				part.Collections = append(part.Collections, name)
			}
		}
	}
	return nil
}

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
	name := f.FileName
	if filelist.CheckPath(name) != nil {
		if name = storedName(name); filelist.CheckPath(name) != nil {
			return nil, problemf("result %s: %.200q cannot be the name of a file", f.Name, f.FileName)
		}
		j.notef("result %s: the file %.200q is called %s here", f.Name, f.FileName, name)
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
	out := &command.Output{Id: name, ContentType: first.ContentType, Files: int64(len(files))}
	if len(files) == 1 && name != j.otherResults() && (declared == nil || !declared.IsCollection()) {
		out.FileName, out.Sha256, out.Size = path.Base(first.Path), first.Sha256, first.Size
		out.FormerId, out.FormerHash = first.FormerId, first.FormerHash
		return out, nil
	}

	slices.SortFunc(files, func(a, b *command.File) int { return cmp.Compare(a.Path, b.Path) })
	entries := make([]filelist.Entry, len(files))
	for i, f := range files {
		entries[i], out.Size = filelist.Entry{Path: f.Path, SHA256: f.Sha256}, out.Size+f.Size
		if f.ContentType != out.ContentType {
			out.ContentType = definition.AnyType
		}
	}
	list, err := filelist.New(entries)
	if err != nil {
		return nil, problemf("result %s: %v", name, err)
	}
	out.Collection, out.Sha256 = true, list.Hash()
	return out, nil
}
