package jobs

import (
	"cmp"
	"fmt"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// These checks refuse files by their sizes, before they are sent. Files that pass are checked again when they arrive.

// checkSize refuses a file of an input that is over a limit; 0 is none.
func checkSize(in *definition.Input, fileName string, size int64, limit config.Size) error {
	if limit > 0 && size > int64(limit) {
		return fmt.Errorf(
			"%w: input %s: %.200s has %d bytes; the limit is %s", command.ErrTooLarge, in.Name, fileName, size, limit)
	}
	return nil
}

// UploadLimit returns the greatest size of an uploaded file for an input.
func (s *Service) UploadLimit(in *definition.Input) config.Size {
	return min(cmp.Or(in.MaxSize, MaxUploadSize), config.Size(s.cfg.MaxUploadSize))
}

// CheckFiles refuses files that exceed the limit of the server, of their input, or of the user.
func (u *Uploads) CheckFiles(d *definition.Definition, files []userapi.PlannedFile) error {
	for _, f := range files {
		in := cmp.Or(d.Input(f.Input), &definition.Input{Name: usertext.Clip(f.Input, 100)}) // Create reports it
		largest := f.Size
		if f.Folder {
			largest = f.LargestFile
		}
		err := checkSize(in, f.Name, largest, u.service.UploadLimit(in))
		if err == nil && !in.Multiplicity.Many() {
			err = checkSize(in, f.Name, f.Size, in.MaxSize)
		}
		if err != nil {
			return err
		}
	}
	for _, f := range files {
		if _, err := u.room(); err != nil {
			return err
		}
		if f.Folder && f.Size <= u.largest { // the size of its list is not known
			continue
		}
		if err := u.count(content.File{Size: f.Size}); err != nil {
			return err
		}
	}
	return nil
}

// CheckTotal is CheckFiles if only the size of all files together is known. It is at least ofFiles, or withFolder
// if there is a folder among them. If the code takes only one file, Put refuses that file before it reads it.
func (u *Uploads) CheckTotal(d *definition.Definition, ofFiles, withFolder int64) error {
	if len(d.Inputs) == 1 && !d.Inputs[0].Multiplicity.Many() {
		u.onlyInput, u.announced = &d.Inputs[0], ofFiles
	}
	bytes := ofFiles
	if d.Format >= 2 {
		bytes = withFolder
	}
	if bytes == 0 {
		return nil
	}
	if limit := u.service.totalLimit(d); bytes > limit {
		return fmt.Errorf("%w: the files for the code %s total more than %s, which is the size limit for its inputs",
			command.ErrTooLarge, d.Name, config.Size(limit))
	}
	if _, err := u.room(); err != nil || u.max == 0 {
		return err
	}
	if ofJobs := u.used.Bytes - u.used.DefinitionBytes; bytes > u.left+ofJobs { // some may count already
		return u.overLimit()
	}
	return nil
}

// checkAnnounced refuses the only file of a request by the length of the request.
func (u *Uploads) checkAnnounced(room int64) error {
	switch in := u.onlyInput; {
	case in != nil && u.announced > int64(u.service.UploadLimit(in)):
		return fmt.Errorf("%w: input %s: the limit is %s", command.ErrTooLarge, in.Name, u.service.UploadLimit(in))
	case u.announced > room:
		return u.overLimit()
	}
	return nil
}

// totalLimit returns how many bytes all uploads for a job can have.
func (s *Service) totalLimit(d *definition.Definition) (bytes int64) {
	ofRequest := MaxUploads * s.cfg.MaxUploadSize
	for i := range d.Inputs {
		switch in := &d.Inputs[i]; {
		case d.FolderProblem(in) == "" && (in.MaxSize == 0 || in.Multiplicity.Many()):
			return ofRequest
		case d.FolderProblem(in) == "":
			bytes += int64(in.MaxSize)
		case in.Multiplicity.Many():
			bytes += MaxUploads * int64(s.UploadLimit(in))
		default:
			bytes += int64(s.UploadLimit(in))
		}
	}
	return min(bytes, ofRequest)
}
