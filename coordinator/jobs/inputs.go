package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// inputFiles finds the files of an input. A reference to an earlier job can give several. Folders go into lists.
func (s *Service) inputFiles(
	ctx context.Context, p auth.Principal, d *definition.Definition, in definition.InputValue, r Request,
	lists folderLists,
) ([]*command.Input, error) {
	declared := d.Input(in.Name)
	if d.Format < 2 {
		lists = nil
	}
	var files []*command.Input
	for _, ref := range in.References {
		found, err := s.input(ctx, p, d, declared, ref, r, lists)
		if err = cmp.Or(err, lists.check()); err != nil {
			return nil, err
		}
		files = append(files, found...)
		if err := checkInputCount(files); err != nil {
			return nil, err
		}
	}
	return files, checkFiles(d, declared, files)
}

// checkFiles checks the kind, sizes and number of the files of an input, and marks those whose names the code sees.
func checkFiles(d *definition.Definition, declared *definition.Input, files []*command.Input) error {
	count := 0
	for _, f := range files {
		if err := checkFolder(d, declared, f); err != nil {
			return err
		}
		items, largest := itemsOf(declared, f)
		if err := checkSize(declared, f.FileName, largest, declared.MaxSize); err != nil {
			return err
		}
		count, f.Named = count+int(items), d.Format >= 2
	}
	mayGrow := count < declared.Multiplicity.Min && slices.ContainsFunc(files, (*command.Input).IsAwaited)
	if !declared.Multiplicity.Allows(count) && !mayGrow {
		return invalidInput(declared.Name,
			"given %d files; allowed: %s; select one file with consort:<job>/<result or input>/<file>", count, declared.Multiplicity)
	}
	return nil
}

func checkInputCount(inputs []*command.Input) error {
	if len(inputs) > MaxUploads {
		return fmt.Errorf("%w: %d input files; at most %d are allowed", command.ErrTooLarge, len(inputs), MaxUploads)
	}
	return nil
}

// input finds the file of a reference. Without lists, a collection of an earlier job gives all its files.
func (s *Service) input(
	ctx context.Context, p auth.Principal, d *definition.Definition, declared *definition.Input,
	ref definition.Reference, r Request, lists folderLists,
) ([]*command.Input, error) {
	name, uploads := declared.Name, r.Uploads
	switch ref.Kind {
	case definition.FromUpload:
		i, err := strconv.Atoi(ref.Ref)
		if err != nil || i < 0 || i >= len(uploads) {
			return nil, invalidInput(name, "the request does not include the upload %q", ref.Ref)
		}
		u := uploads[i]
		if u.SameAs != "" {
			return s.jobInput(ctx, p, d, declared, definition.ParseReference(u.SameAs), r, lists)
		}
		in := &command.Input{
			Name: name, Source: command.Input_UPLOAD, FileName: usertext.Clip(path.Base(u.FileName), 255),
			Sha256: u.Content.SHA256, Size: u.Content.Size, ContentType: usertext.Clip(u.ContentType, 255),
			Upload: ids.NewUpload(s.cfg.WallClock()),
		}
		if u.Folder != nil {
			lists.add(in, u.Folder)
		}
		return []*command.Input{in}, nil
	case definition.FromJob:
		if ref.NamesSweep() {
			return s.awaitSweep(ctx, p, d, declared, ref, r.Late)
		}
		return s.jobInput(ctx, p, d, declared, ref, r, lists)
	}
	inputs, err := fetchedInput(declared, ref)
	s.noteKeyPortal(p, inputs)
	return inputs, err
}

// urlInput returns an input that the site fetches. Its hash is known only then.
func urlInput(name, text string) ([]*command.Input, error) {
	u, err := siteapi.ParseInputURL(text)
	if err != nil {
		return nil, invalidInput(name, "%v", err)
	}
	in := &command.Input{Name: name, Source: command.Input_URL, Url: u.String()}
	if base := path.Base(u.Path); base != "/" {
		in.FileName = usertext.Clip(base, 255)
	}
	return []*command.Input{in}, nil
}

// jobInput finds the files of "consort:<job>/<name>": a result of an earlier job that p may read, or else an input of it.
// With definition.InputPrefix, it is always an input.
func (s *Service) jobInput(
	ctx context.Context, p auth.Principal, d *definition.Definition, declared *definition.Input,
	ref definition.Reference, r Request, lists folderLists,
) ([]*command.Input, error) {
	job, name, member, ok := ref.JobResult()
	if !ok {
		return nil, invalidInput(declared.Name, "%.100q is not of the form consort:<job>/<result>", ref.Ref)
	}
	j, err := s.Get(ctx, p, "", job)
	const noJob = "there is no job %s that you may read"
	switch {
	case auth.IsLapsed(err):
		return nil, err
	case errors.Is(err, auth.ErrUnauthenticated):
		return nil, hidden(invalidInput(declared.Name, noJob, job))
	case errors.Is(err, command.ErrNotFound), errors.Is(err, auth.ErrForbidden):
		return nil, invalidInput(declared.Name, noJob, job)
	case err != nil:
		return nil, err
	}
	if in := j.namedInput(ref, name); in != nil {
		copies, err := s.reuseInput(p, declared, j, in.Name, member)
		if err != nil {
			return nil, err
		}
		return s.awaitAgain(ctx, p, d, copies, r, lists)
	}
	if ref.NamesInput() {
		return nil, invalidInput(declared.Name, "job %s has no input %q", job, name)
	}
	if err := checkSource(declared, definition.FromJob, ref.Ref); err != nil {
		return nil, err
	}
	member = strings.TrimSuffix(member, "/")
	// An absent result is awaited, too, so that Spec.Asked records it.
	if mustAwait(j.Job, r.Late && !slices.Contains(r.RowByRow, declared.Name)) || member == "" && j.isAbsent(name, declared) {
		return s.awaitJob(j, declared, strings.TrimSuffix(name+"/"+member, "/"))
	}
	return s.resultInput(ctx, j, declared, name, member, lists)
}

// namedInput returns the input of the job that a reference with a name means, or nil if it means a result.
func (j *Job) namedInput(ref definition.Reference, name string) *definition.Input {
	if j.isResult(name) && !ref.NamesInput() {
		return nil
	}
	return j.Definition.Input(name)
}

// isResult reports whether a name is that of a result, also if the job has no results yet.
func (j *Job) isResult(name string) bool {
	return name == "result" || j.Output(name) != nil ||
		slices.ContainsFunc(j.Definition.Outputs, func(o definition.Output) bool { return o.Name == name })
}

// checkSource refuses a file from a source that the definition does not allow. An input of an earlier job counts as what
// it was there, an upload for example. So a user can repeat each request, and a reference does not avoid the rule.
func checkSource(declared *definition.Input, source definition.Source, ref string) error {
	if declared.Takes(source) {
		return nil
	}
	return invalidInput(declared.Name,
		"%.100q comes from the source %q, which is not supported; supported: %v", ref, source, declared.From)
}

// reuseInput returns the files of an input of an earlier job: all, or those with a file name, or the one with a number,
// counted from 1.
func (s *Service) reuseInput(
	p auth.Principal, declared *definition.Input, j *Job, name, file string,
) ([]*command.Input, error) {
	var all, named []*command.Input
	for _, in := range j.Spec.Inputs {
		if in.Name == name && in.Source != command.Input_PARAMETERS {
			all = append(all, in)
			if in.FileName == file {
				named = append(named, in)
			}
		}
	}
	chosen := all
	if file == "" && j.goneFrom(name) > 0 {
		return nil, invalidInput(declared.Name, "job %s was imported without a file of its input %s; give this "+
			"input again", j.Id, name)
	}
	if file != "" {
		chosen = named
		if n, err := strconv.Atoi(file); err == nil && len(named) == 0 && n >= 1 && n <= len(all) {
			chosen = all[n-1 : n]
		}
	}
	if len(chosen) == 0 {
		return nil, invalidInput(declared.Name, "job %s has no file %q for its input %s", j.Id, file, name)
	}

	var inputs []*command.Input
	for _, old := range chosen {
		in, err := s.copyInput(p, declared, j, old)
		if err != nil {
			return nil, err
		}
		inputs = append(inputs, in)
	}
	return inputs, nil
}

// copyInput returns the input of an earlier job under a new name. It stays the same entity in provenance. A file from a
// URL is fetched again.
func (s *Service) copyInput(
	p auth.Principal, declared *definition.Input, j *Job, old *command.Input,
) (*command.Input, error) {
	if isHidden(old) {
		return nil, hidden(
			invalidInput(declared.Name, "this input file of job %s was produced by a job that you may not read", j.Id))
	}
	if !j.MayOpen(old) {
		return nil, hidden(invalidInput(declared.Name, "the input %s of job %s is not public; give a file of your own",
			old.Name, j.Id))
	}
	if old.Stayed && j.noTransfers {
		return nil, invalidInput(declared.Name, "%v", errNoTransfers)
	}
	address, err := s.urlOfCopy(p, j, old, declared)
	if err != nil {
		return nil, err
	}
	source := map[command.Input_Source]definition.Source{
		command.Input_UPLOAD: definition.FromUpload, command.Input_JOB: definition.FromJob,
		command.Input_URL: definition.FromURL, command.Input_AWAITED: definition.FromJob,
		command.Input_GATHERED: definition.FromJob,
	}[old.Source]
	if old.Source == command.Input_URL && IdentifierOf(declared, address) != "" {
		source = definition.FromID
	}
	if err := checkSource(declared, source, old.FileName); err != nil {
		return nil, err
	}
	in := proto.CloneOf(old)
	in.Name, in.Url, in.InputOf = declared.Name, address, ""
	if old.Source == command.Input_URL || old.Awaits() != "" {
		return in, nil
	}
	if uws.Phase(j.Phase) == uws.Archived {
		return nil, invalidInput(declared.Name, "the files of job %s were deleted", j.Id)
	}
	in.InputOf = j.Id
	if old.IsAwaited() {
		in.InputOf = old.InputOf
	} else if old.Source == command.Input_GATHERED { // the leader copies which results it has
		in.Source = command.Input_AWAITED
	}
	return in, nil
}

// resultInput returns the files of a result of an earlier job, or one file of a collection.
func (s *Service) resultInput(
	ctx context.Context, j *Job, declared *definition.Input, result, member string, lists folderLists,
) ([]*command.Input, error) {
	if err := checkCollected(declared, j.Definition, "job "+j.Id); err != nil {
		return nil, err
	}
	if j.opening != nil && j.Output(result) == nil {
		return nil, hidden(invalidInput(declared.Name, "job %s has no public result %q", j.Id, result))
	}
	if err := j.checkShared(declared, result, member); err != nil {
		return nil, err
	}
	inputs, err := s.filesOfResult(ctx, j, declared, result, member, lists)
	if err != nil {
		return nil, err
	}
	stay := j.Output(result).Stay
	if stay.IsGone() {
		return nil, invalidInput(declared.Name, "result %s of job %s %s", result, j.Id, stay.Text())
	}
	if stay.IsUnsent() && j.noTransfers {
		return nil, invalidInput(declared.Name, "%v", errNoTransfers)
	}
	for _, in := range inputs {
		in.Stayed = stay.IsUnsent()
	}
	return inputs, nil
}

func (s *Service) filesOfResult(
	ctx context.Context, j *Job, declared *definition.Input, result, member string, lists folderLists,
) ([]*command.Input, error) {
	job, name := j.Id, declared.Name
	out := j.Output(result)
	switch {
	case j.ReplacedBy != "" && (j.Results == nil || j.Incomplete):
		return nil, invalidInput(name, "job %s did not complete and was replaced by job %s; use that job instead", job,
			j.ReplacedBy)
	case j.Results == nil:
		return nil, invalidInput(name, "job %s has no results (it is %s)", job, j.Phase)
	case j.Incomplete:
		return nil, invalidInput(name,
			"job %s did not complete (it is %s); to use its partial results, download the file and upload it again", job, j.Phase)
	case out == nil:
		return nil, invalidInput(name, "job %s has no result or input %q", job, result)
	case j.Phase == "ARCHIVED":
		return nil, invalidInput(name, "the files of job %s were deleted", job)
	case !out.Collection:
		file := resultFile(name, job, out.Id, out.FileName, out.Sha256, out.Size, out.ContentType)
		file.FormerId = out.FormerId
		return []*command.Input{file}, s.checkPathOfFile(ctx, j, declared, out, member)
	}
	if member != "" { // each row of a sweep can name another file, so the manifest must not be read for each
		l, err := s.Listing(ctx, j, out)
		if err != nil {
			return nil, err
		}
		if f := l.byPath[member]; f != nil {
			return []*command.Input{memberFile(name, job, f)}, nil
		}
	}
	if lists != nil {
		if in, err := s.collectionInput(ctx, j, declared, out, member, lists); in != nil || err != nil {
			return []*command.Input{in}, err
		}
	}
	var inputs []*command.Input
	err := s.eachMember(ctx, j, out.Id, func(f *command.File) error {
		if member == "" && f.IsFolder() {
			return invalidInput(name, "result %s of job %s contains a folder, but this code takes only files, "+
				"because its definition has format 1; select one file with consort:%s/%s/<path>", out.Id, job, job, out.Id)
		}
		if member == "" || f.Path == member {
			inputs = append(inputs, memberFile(name, job, f))
		}
		if len(inputs) > MaxUploads {
			return fmt.Errorf(
				"%w: input %s: the collection %s has more than %d files; select one file with consort:%s/%s/<path>",
				command.ErrTooLarge, name, out.Id, MaxUploads, job, out.Id,
			)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(inputs) == 0 {
		return nil, invalidInput(name, "result %s of job %s has no file %q", out.Id, job, member)
	}
	return inputs, nil
}

// checkPathOfFile refuses a path after a result that is one file, unless it is the name or the path of that file.
func (s *Service) checkPathOfFile(
	ctx context.Context, j *Job, declared *definition.Input, out *command.Output, member string,
) error {
	if member == "" || member == out.FileName {
		return nil
	}
	return s.eachMember(ctx, j, out.Id, func(f *command.File) error {
		if f.Path == member {
			return nil
		}
		return invalidInput(declared.Name, "result %s of job %s %s", out.Id, j.Id, isOnly(out.FileName, member))
	})
}

func isOnly(file, member string) string {
	return fmt.Sprintf("is the single file %q, so the path %.100q selects nothing; leave the path out", file, member)
}

func memberFile(name, job string, f *command.File) *command.Input {
	in := resultFile(name, job, f.Output+"/"+f.Path, path.Base(f.Path), f.Sha256, f.Size, f.ContentType)
	in.FormerId = f.FormerId
	return in
}

func resultFile(name, job, result, file, sha256 string, size int64, contentType string) *command.Input {
	return &command.Input{
		Name: name, Source: command.Input_JOB, FileName: file, Sha256: sha256, Size: size,
		ContentType: contentType, FromJob: job, FromResult: result,
	}
}

func seconds(d config.Duration) int64 { return int64(d.Std().Seconds()) }
