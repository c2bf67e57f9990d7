package provenance

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
)

// scriptUse is a file of a project, with a job that has read it or may have.
type scriptUse struct {
	ProjectInput
	job        *state.Job
	isReadable bool // the caller may read the job, and know that the job had the file
}

// useFinder finds the scripts that have read a file, for one caller in one view of the state.
type useFinder struct {
	service *Service
	view    *state.View
	caller  auth.Principal
	links   *projectfiles.LinkSearch
	scripts []string // whose jobs the caller may read; nil until they are needed
	damage  error    // of a stored list that was skipped, so that one bad file does not stop all searches
}

// newUseFinder returns a finder that counts its memory, unless memory is nil.
func (s *Service) newUseFinder(v *state.View, p auth.Principal, memory *searchMemory) *useFinder {
	reserve := func(int) error { return nil }
	if memory != nil {
		reserve = memory.growTo
	}
	return &useFinder{service: s, view: v, caller: p, links: s.cfg.Jobs.Projects().NewLinkSearch(v, reserve)}
}

// usesOf yields the uses of an entity. For a collection, these are the uses of its files.
func (f *useFinder) usesOf(local string) iter.Seq2[scriptUse, error] {
	return f.visible(func(yield func(projectfiles.Use, error) bool) {
		if job, result, isMade := makerOf(local); isMade {
			uses, err := f.links.UsesOf(job)
			if err != nil && !yield(projectfiles.Use{}, err) {
				return
			}
			for _, use := range uses {
				if strings.HasPrefix(use.Result+"/", result+"/") && !yield(use, nil) {
					return
				}
			}
		}

		if owner, sha, isOfProject := prov.ParseProjectFileID(local); isOfProject {
			isOfOwner := func(name string) bool { return ids.IsScriptOf(name, owner) }
			for use, err := range f.withContent(sha, isOfOwner) {
				if (err != nil || use.Entity() == local) && !yield(use, err) {
					return
				}
			}
		}
	})
}

// withContent yields the uses of a content by some scripts. It checks no rights.
func (f *useFinder) withContent(sha string, wants func(script string) bool) iter.Seq2[projectfiles.Use, error] {
	names, err := f.view.ScriptNames(wants)
	if err != nil {
		return func(yield func(projectfiles.Use, error) bool) { yield(projectfiles.Use{}, err) }
	}
	return f.service.cfg.Jobs.Projects().UsesOfContent(f.view, names, []string{sha})
}

// visible leaves out the uses that the caller may not know. Only the owner of a result learns that the hidden jobs of
// other users have read it.
func (f *useFinder) visible(all iter.Seq2[projectfiles.Use, error]) iter.Seq2[scriptUse, error] {
	return func(yield func(scriptUse, error) bool) {
		var job *state.Job
		for use, err := range all {
			if content.IsUnreadable(err) {
				f.damage = err
				continue
			}
			if err == nil && job.GetId() != use.User {
				job, err = f.view.Job(use.User)
			}
			if err != nil {
				yield(scriptUse{}, err)
				return
			}

			isReadable := f.service.mayFind(f.caller, job) && f.service.cfg.Jobs.MayKnowFile(f.view, f.caller, job, use.File)
			if !isReadable && !f.owns(use.Job) {
				continue
			}
			if !yield(scriptUse{ProjectInput{File: use.File}, job, isReadable}, nil) {
				return
			}
		}
	}
}

func (f *useFinder) owns(job string) bool {
	j, err := f.view.Job(job)
	return err == nil && f.service.cfg.Jobs.ReadsSources(f.caller, j)
}

// file returns an entity that the caller may know because a script has read it, or nil.
func (f *useFinder) file(local string) (*readableFile, error) {
	for use, err := range f.usesOf(local) {
		if err != nil {
			return nil, err
		}
		if use.isReadable && use.Entity() == local {
			return &readableFile{local, projectFileInfo(use.File), use.job.Id}, nil
		}
	}

	r, err := f.view.Retraction(local)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return f.ownRetracted(r), nil
}

// ownRetracted returns the file of a retraction that the caller has made, or that is in the caller's project; or nil. A
// retraction outlives its jobs and still causes warnings, so it must remain possible to withdraw it.
func (f *useFinder) ownRetracted(r *state.Retraction) *readableFile {
	owner, _, isOfProject := prov.ParseProjectFileID(r.Entity)
	job, result, _ := makerOf(r.Entity)
	if !isOfProject {
		maker, _ := f.view.JobOrDeleted(job) // other entities have none
		if !maker.GetDeleted() || !ids.IsScript(maker.Definition) {
			return nil
		}
		owner = r.By
	}

	if !f.service.cfg.Jobs.ReadsSources(f.caller, &state.Job{Owner: owner}) {
		return nil
	}
	return &readableFile{local: r.Entity, info: FileInfo{SHA256: r.Sha256, Job: job, Result: result}}
}

func (f *useFinder) retractedWithContent(sha string) (map[string]*readableFile, error) {
	found := map[string]*readableFile{}
	err := f.view.EachRetraction(func(r *state.Retraction) error {
		if r.Sha256 != sha {
			return nil
		}
		if file := f.ownRetracted(r); file != nil {
			found[r.Entity] = file
		}
		return nil
	})
	return found, err
}

// usesOfContent yields the uses of the files with some SHA-256.
func (f *useFinder) usesOfContent(sums []string) iter.Seq2[scriptUse, error] {
	var err error
	if f.scripts == nil {
		f.scripts, err = f.readableScripts()
	}
	if err != nil {
		return func(yield func(scriptUse, error) bool) { yield(scriptUse{}, err) }
	}
	return f.visible(f.service.cfg.Jobs.Projects().UsesOfContent(f.view, f.scripts, sums))
}

// filesWithContent returns the files with a SHA-256 that the caller may know only because scripts have read them, in
// the order of their ids.
func (f *useFinder) filesWithContent(sha string) (files []*readableFile, err error) {
	if !ids.ValidSHA256(sha) {
		return nil, nil
	}
	found, err := f.retractedWithContent(sha)
	if err != nil {
		return nil, err
	}
	for use, err := range f.usesOfContent([]string{sha}) {
		if err != nil {
			return nil, err
		}
		if local := use.Entity(); use.isReadable && (found[local] == nil || found[local].viaJob == "") {
			found[local] = &readableFile{local, projectFileInfo(use.File), use.job.Id}
		}
	}

	for _, local := range slices.Sorted(maps.Keys(found)) {
		_, err := f.service.findIndexedFile(f.view, f.caller, local)
		if errors.Is(err, ErrNotFound) {
			files = append(files, found[local])
		} else if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// readableScripts returns the names of the caller's own scripts, and of those whose jobs are shared with the caller.
func (f *useFinder) readableScripts() ([]string, error) {
	isShared := map[string]bool{}
	readsAll := f.service.readsAll(f.caller)
	if readers := f.service.cfg.Guard.ReaderNames(f.caller); len(readers) > 0 && !readsAll {
		for j, err := range f.view.List(state.ListQuery{Owner: f.caller.Owner(), SharedWith: readers, Limit: maxScannedJobs}) {
			if err != nil {
				return nil, err
			}
			isShared[j.Definition] = true
		}
	}

	names, err := f.view.ScriptNames(func(name string) bool {
		return readsAll || isShared[name] || ids.IsScriptOf(name, f.caller.Owner())
	})
	return append([]string{}, names...), err
}

// allWithContent is Service.filesWithContent, including the files of projects.
func (f *useFinder) allWithContent(sha, except string) (found []*readableFile, more bool, err error) {
	found, more, err = f.service.filesWithContent(f.view, f.caller, sha, except, maxSameContent)
	if err != nil || more {
		return found, more, err
	}

	ofProjects, err := f.filesWithContent(sha)
	found = append(found, slices.DeleteFunc(ofProjects, func(file *readableFile) bool { return file.local == except })...)
	return found[:min(len(found), maxSameContent)], len(found) > maxSameContent, err
}

// listUses returns the scripts that have read an entity, in the form of the state's index.
func (f *useFinder) listUses(local string) (all []state.Use, _ error) {
	for use, err := range f.usesOf(local) {
		if err != nil {
			return nil, err
		}
		if len(all) == 0 || all[len(all)-1].Job != use.job.Id {
			all = append(all, state.Use{Job: use.job.Id, CreatedUs: use.job.CreatedUs, Role: use.Role()})
		}
	}
	return all, f.damage
}
