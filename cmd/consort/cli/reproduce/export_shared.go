package reproduce

import (
	"consort/shared/rocrate"
	"consort/shared/script"
)

// sharePublished gives each sealed script the unread files that the crate has anyway, under the same path: the inputs of
// other steps, and the results of earlier steps. That reveals nothing, and a program such as make needs them to exist.
func (e *Export) sharePublished() error {
	isPublished := set{} // by name and content; it has only those that some script has received
	for _, p := range e.projects {
		for _, f := range p.files {
			key := f.name + f.SHA256
			isPublished[key] = isPublished[key] || f.whyNot == "" && !f.isProduced && e.Data
		}
	}

	isDone := set{}
	for step, about := range e.study.Steps {
		for ref := range about.Codes {
			if p := e.projects[ref]; p != nil && !isDone[ref] {
				isDone[ref] = true
				p.share(isPublished)
			}
		}

		err := e.study.EachJob(step, func(j rocrate.JobItems) error {
			for _, item := range j.Items {
				key := item.Name + item.SHA256
				if _, isReceived := isPublished[key]; isReceived && item.Kind == rocrate.OfResult {
					isPublished[key] = e.Data
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *sentProject) share(isPublished set) {
	if p.script.Seal == nil {
		return
	}

	for _, f := range p.files {
		if f.whyNot == unread && f.use == script.NotRead && isPublished[f.name+f.SHA256] {
			f.whyNot = elsewhere
			p.directories.addParents(f.Path)
		}
	}
}
