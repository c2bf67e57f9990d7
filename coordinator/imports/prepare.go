package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

const (
	maxName  = 255 // bytes of the name of a value, a file or a media type
	maxLabel = 1024
)

// preparedJob is a job on its way into the log.
type preparedJob struct {
	given      *userapi.ImportedJob
	definition *definition.Definition
	files      Files
	held       *heldJob // that it repairs; otherwise empty

	body    *command.ImportedJob
	notes   []string
	outcome *userapi.ImportOutcome

	parts               []*command.ImportedPart // of its manifest
	partSize, partFiles int                     // of the last part
}

func (j *preparedJob) notef(format string, args ...any) {
	j.notes = append(j.notes, fmt.Sprintf(format, args...))
}

func (j *preparedJob) isDraft() bool { return uws.Phase(j.given.Phase) == uws.Pending }

// prepare makes the command for a job. If it replaces a job, outcome has the id of that one.
func (s *Service) prepare(
	ctx context.Context, source string, given *userapi.ImportedJob, outcome *userapi.ImportOutcome,
) (*preparedJob, error) {
	if given.Created.Unix() <= 0 {
		return nil, problem("the job's creation time is missing, or is before 1970")
	}
	held, err := s.readRepaired(outcome.ID)
	if err != nil {
		return nil, err
	}
	given = held.keepIn(given)
	published, err := s.cfg.Definitions.Get(given.Definition)
	if errors.Is(err, definitions.ErrNotFound) {
		return nil, problemf("there is no definition %.100q", given.Definition)
	}
	if err != nil {
		return nil, err
	}

	j := &preparedJob{given: given, definition: published.Definition, files: s.cfg.Files, held: held, outcome: outcome}
	parameters, err := j.parameters()
	if err != nil {
		return nil, err
	}
	r, err := s.cfg.Jobs.PrepareImported(ctx, published, parameters)
	if errors.Is(err, content.ErrTooLarge) {
		return nil, problem("the job's values are too large")
	}
	if err != nil {
		return nil, err
	}
	r.Id = cmp.Or(outcome.ID, ids.ImportedJob(given.Created.Truncate(time.Second), source, given.FormerID))
	r.Owner, r.Label = given.Owner, j.clip("label", given.Label, maxLabel)
	r.RunLimitSeconds = cmp.Or(given.RunLimitSeconds, r.RunLimitSeconds)
	j.body = &command.ImportedJob{
		Request: r, FormerId: given.FormerID, Phase: given.Phase, Unended: given.Unended, Public: given.Public,
		CreatedUs: given.Created.UnixMicro(), StartedUs: micros(given.Started), EndedUs: micros(given.Ended),
		Message: j.message(), BatchId: given.BatchID, Repairs: held.job.GetVersion(),
		KeepsLogs: uws.Phase(given.Phase) == uws.Archived,
	}
	if err := j.addInputs(); err != nil {
		return j, err
	}
	if err := j.addLogs(); err != nil {
		return j, err
	}
	j.addAliases()
	return j, j.addResults()
}

func micros(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

func (j *preparedJob) clip(what, text string, limit int) string {
	if len(text) > limit {
		j.notef("only the first %d bytes of the job's %s are kept", limit, what)
	}
	return usertext.Clip(text, limit)
}

// message returns the job's message. If that is cut, its end says so.
func (j *preparedJob) message() string {
	text, limit := j.given.Message, state.MaxImportedMessage(uws.Phase(j.given.Phase))
	if len(text) <= limit {
		return text
	}
	end := fmt.Sprintf("… (cut by the import; the whole message had %d bytes)", len(text))
	return j.clip("message", text, limit-len(end)) + end
}

// parameters returns the values as they are. A draft keeps only those that it can run with.
func (j *preparedJob) parameters() (parameters []*command.Parameter, err error) {
	if len(j.given.Values) > jobs.MaxParameters {
		return nil, problemf("the job has %d values; the limit is %d", len(j.given.Values), jobs.MaxParameters)
	}
	for _, v := range j.given.Values {
		name, declared := v.Name, j.definition.ParameterOfValue(v.Name)
		switch {
		case name == "" || len(name) > maxName:
			return nil, problemf("the name of a value must have 1 to %d bytes", maxName)
		case declared == nil && j.isDraft():
			j.notef("the value of %s is left out, because the code has no such parameter", name)
			continue
		case declared != nil && declared.Secret:
			j.notef("the value of %s is left out, because it is secret", name)
			continue
		}
		i := slices.IndexFunc(parameters, func(p *command.Parameter) bool { return p.Name == name })
		if i < 0 {
			i, parameters = len(parameters), append(parameters, &command.Parameter{Name: name})
		}
		parameters[i].Values = append(parameters[i].Values, v.Value)
	}
	return parameters, nil
}

// stored checks a file, and returns its size.
func (j *preparedJob) stored(what string, f *userapi.ImportedFile) (int64, error) {
	if max(len(f.FormerID), len(f.FormerHash), len(f.FormerMaker)) > state.MaxFormerID || len(f.ContentType) > maxName ||
		strings.ContainsFunc(f.ContentType, unicode.IsControl) {
		return 0, problemf("%s %.64q: its former id, former hash or media type is malformed or too long", what, f.Name)
	}
	isGone := f.Gone || f.Withheld
	if isGone && f.SHA256 != "" {
		return 0, problemf("%s %.64q: a file that is gone has no SHA-256", what, f.Name)
	}
	if isGone {
		return 0, nil
	}
	file, err := j.files.Stat(f.SHA256)
	if content.IsUnreadable(err) {
		return 0, problemf("%s %.64q: the server has no file with the SHA-256 %.64q; it was not uploaded, or has "+
			"changed since it was hashed", what, f.Name, f.SHA256)
	}
	return file.Size, err
}

// addInputs adds the inputs and the spare uploads. An input that the code of a draft does not have becomes a spare.
func (j *preparedJob) addInputs() error {
	var inputs, spares []*command.Input
	for n, f := range slices.Concat(j.given.Inputs, j.given.Spares) {
		isInput := n < len(j.given.Inputs)
		if isInput && !ids.ValidField(f.Name) {
			return problemf("%.80q cannot be the name of an input", f.Name)
		}
		in, err := j.input(n, f)
		if err != nil {
			return err
		}
		if isInput && j.isDraft() && j.definition.Input(f.Name) == nil {
			j.notef("%s is no input of the draft, because the code has no input %s", cmp.Or(f.FileName, "a file"), f.Name)
			isInput = false
		}
		switch {
		case in == nil:
		case isInput:
			inputs = append(inputs, in)
		case in.Sha256 != "":
			spares = append(spares, asSpare(in))
		}
	}
	inputs, j.body.Spares = j.held.merge(inputs, spares)
	j.body.Request.Inputs = append(j.body.Request.Inputs, inputs...)
	return nil
}

// asSpare returns the file of an input as an upload that has no role.
func asSpare(in *command.Input) *command.Input {
	return &command.Input{
		FileName: in.FileName, Sha256: in.Sha256, Size: in.Size, ContentType: in.ContentType, Upload: in.Upload,
		FormerId: in.FormerId, FormerHash: in.FormerHash,
	}
}

// input returns the n-th input, or nil if that is left out.
func (j *preparedJob) input(n int, f userapi.ImportedFile) (*command.Input, error) {
	in := outlinedInput(f)
	in.Named = j.definition.Format >= 2
	in.Upload = ids.ImportedUpload(j.given.Created, j.body.Request.Id, fmt.Sprint(n, " ", f.SHA256))

	switch {
	case f.SHA256 != "", in.Gone:
		size, err := j.stored("input", &f)
		if err != nil {
			return nil, err
		}
		in.Sha256, in.Size, in.ContentType, in.FormerHash, in.FormerUrl = f.SHA256, size, f.ContentType, f.FormerHash, f.URL
	case f.URL != "":
		u, err := siteapi.ParseURL(f.URL)
		if err != nil {
			j.notef("input %s is left out: %v", f.Name, err)
			return nil, nil
		}
		in.Source, in.Url = command.Input_URL, u.String()
	case f.FormerID == "" || len(f.FormerID) > state.MaxFormerID:
		return nil, problemf("input %s needs a SHA-256, a URL or a former id (its id in the other system)", f.Name)
	}
	return in, nil
}

// outlinedInput returns what is known of an input without its content.
func outlinedInput(f userapi.ImportedFile) *command.Input {
	in := &command.Input{Name: f.Name, FormerId: f.FormerID, FormerMaker: f.FormerMaker, Withheld: f.Withheld}
	in.Gone = f.Gone || f.Withheld
	if f.FileName != "" {
		in.FileName = storedName(f.FileName)
	}
	return in
}

// storedName returns the name of a file without folders, as a site can write it.
func storedName(name string) string {
	return usertext.Clip(filelist.StoredName(path.Base(name), func(string) bool { return false }), maxName)
}

func (j *preparedJob) addLogs() error {
	j.body.Logs = j.held.logs()
	for _, f := range j.given.Logs {
		if j.held.hasLog(f.Name) {
			continue
		}
		isSame := func(l *command.LogFile) bool { return l.Name == f.Name }
		if userapi.ImportedLogs[f.Name] == "" || f.Gone || f.Withheld || slices.ContainsFunc(j.body.Logs, isSame) {
			return problemf("log %.64q is unknown, or is given twice", f.Name)
		}
		size, err := j.stored("log", &f)
		if err != nil {
			return err
		}
		j.body.Logs = append(j.body.Logs, &command.LogFile{Name: f.Name, Sha256: f.SHA256, Size: size, FullSize: size})
	}
	return nil
}

func (j *preparedJob) addAliases() {
	if j.isDraft() { // its inputs can change
		return
	}
	all := append(j.held.aliases, j.held.newAliases(slices.Concat(j.given.Inputs, j.given.Spares, j.given.Results))...)
	if len(all) > command.MaxFormerAliases {
		j.notef("its files have %d further ids, of which only the first %d are kept", len(all), command.MaxFormerAliases)
		all = all[:command.MaxFormerAliases]
	}
	j.body.Aliases = all
}
