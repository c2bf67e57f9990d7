package inputs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/prov"
	"consort/shared/siteapi"
	"consort/shared/votable"
)

// maxDataLinks is how many DataLink answers can lie between an input's URL and its file.
const maxDataLinks = 3

var errTransientFault = errors.New("the DataLink service cannot provide the file's URL at the moment")

// linksOf returns the URLs of the files if the download of an address is a DataLink answer to follow, and otherwise nil.
func (f *fetcher) linksOf(ctx context.Context, address string, got staging.Download) ([]string, error) {
	in := f.in
	var links *votable.Links
	err := f.Cache.Use(got.SHA256, func(file *os.File) error {
		links, _ = votable.ReadLinks(file) // nil for any other file
		return nil
	})
	if err != nil || links == nil {
		return nil, placeFailure(ctx, in, err)
	}
	bundle, err := f.Definition(ctx)
	if err != nil || readsDataLink(in.def) {
		return nil, err
	}
	resolveLinks(cmp.Or(got.Target, address), links)

	switch {
	case bundle.Definition.Format < 2: // a published definition may be one that reads such tables
		if len(links.Files) > 0 {
			f.Notes.AddAs(siteapi.NoteInput,
				"input %s is a DataLink response, not the file itself; only definitions with format = 2 follow "+
					"such links, and this code's definition has an older format. If you wanted the file, use %.300s",
				in.Name, f.shown(links.Files[0]))
		}
		return nil, nil
	case links.Gap == "":
	case links.IsTransient:
		return nil, fmt.Errorf("%w: %s", errTransientFault, links.Gap)
	case len(links.Files) > 0 && !in.def.Multiplicity.Many():
		f.Notes.AddAs(siteapi.NoteInput,
			"input %s: the DataLink response links to a file, but %s", in.Name, f.secrets.Remove(links.Gap))
	default:
		return nil, job.FailInputf(definition.ClassUser, "input %s: %s is a DataLink response, but %s",
			in.Name, prov.PublicURL(address), links.Gap)
	}
	return links.Files, nil
}

// followLinks fetches and places the files of a DataLink answer.
func (f *fetcher) followLinks(ctx context.Context, answer source, links []string) error {
	if answer.depth == maxDataLinks {
		return job.FailInputf(definition.ClassUser,
			"input %s: more than %d DataLink responses in a row link to another DataLink response", f.in.Name, maxDataLinks)
	}
	if err := checkLinkedFiles(f.in.def, len(f.files)+len(links)); err != nil {
		return err
	}
	f.isSeveral = f.isSeveral || len(links) > 1
	for i := range links {
		s, got, err := f.getLink(ctx, answer, links, i)
		if !f.isSeveral {
			f.Notes.AddAs(siteapi.NoteInput, "input %s is the main file (#this) of a DataLink response: %.300s", f.in.Name, f.shown(links[i]))
		}
		if err == nil {
			err = f.place(ctx, s, got)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// getLink fetches one of the links of an answer. Signatures can expire during long downloads. So after a refusal, it
// replaces all links with those of a new answer, for as long as that leads further.
func (f *fetcher) getLink(ctx context.Context, answer source, links []string, i int) (s source, got fetched, err error) {
	for reached := int64(-1); ; reached = got.Size {
		if s, err = f.linkedSource(ctx, answer, links[i]); err != nil {
			return s, got, err
		}
		if len(links) == 1 {
			s.via = answer.address
		}
		if got, err = f.getWithLogin(ctx, s); !mayLackLogin(err) || got.Size <= reached || got.SHA256 != "" {
			return s, got, err
		}
		fresh, freshErr := f.getWithLogin(ctx, answer)
		if freshErr != nil || !areSameFiles(fresh.links, links) || fresh.links[i] == links[i] {
			return s, got, cmp.Or(freshErr, err)
		}
		copy(links, fresh.links)
	}
}

// areSameFiles reports whether two answers are sure to have the same files in the same order.
func areSameFiles(fresh, links []string) bool {
	seen := map[string]bool{}
	return slices.EqualFunc(fresh, links, func(a, b string) bool {
		file := staging.WithoutAccess(a)
		isSame := !seen[file] && file == staging.WithoutAccess(b)
		seen[file] = true
		return isSame || len(links) == 1
	})
}

// checkLinkedFiles returns a Failure if DataLink answers give an input more files than it takes.
func checkLinkedFiles(def *definition.Input, files int) error {
	most := max(1, def.Multiplicity.Max)
	if def.Multiplicity.Max == definition.Unbounded {
		most = filelist.MaxFiles
	}
	if files > most {
		return job.FailInputf(definition.ClassUser,
			"input %s: a DataLink response lists several main files (#this). With these, the input would have %d "+
				"files, but it accepts at most %d; give the access_url of each file that you want", def.Name, files, most)
	}
	return nil
}

// checkFileCounts is checkLinkedFiles for all sources of each input together.
func checkFileCounts(all []*input) error {
	files := map[*definition.Input]int{}
	for _, in := range all {
		files[in.def] += max(1, len(in.items), len(in.linkedNames))
	}
	for _, in := range all {
		if err := checkLinkedFiles(in.def, files[in.def]); err != nil && in.linkedNames != nil {
			return err
		}
	}
	return nil
}

// nextFile returns the place for one of several files. Together, they have the site's limit for one URL.
func (f *fetcher) nextFile(got staging.Download) (*input, error) {
	in := f.in
	if in.transfer.Bytes += got.Size; in.transfer.Bytes > in.permission.MaxInput {
		return nil, job.FailInputf(definition.ClassSiteConfig,
			"input %s: the files in its DataLink response are too large in total; the limit is %d bytes", in.Name, in.permission.MaxInput)
	}
	file, name := *in, baseName(got.Name, in.Name)
	file.path = filepath.Join(in.path, strconv.Itoa(len(f.files)))
	in.linkedNames = append(in.linkedNames, name)
	f.files = append(f.files, filelist.Entry{Path: safePath(name, false), SHA256: got.SHA256, Size: got.Size})
	return &file, nil
}

// recordFiles gives the transfer of several files the hash of their list, as that of a folder has it.
func (f *fetcher) recordFiles() error {
	taken, names := map[string]bool{}, []string{}
	for i, file := range f.files {
		for n := 2; taken[f.files[i].Path]; n++ {
			f.files[i].Path = filelist.Numbered(file.Path, n)
		}
		taken[f.files[i].Path], names = true, append(names, strconv.Quote(file.Path))
	}
	list, err := filelist.New(f.files)
	if err != nil {
		return job.FailInputf(definition.ClassUser, "input %s: the files in its DataLink response: %v", f.in.Name, err)
	}
	f.in.transfer.SHA256, f.in.transfer.Files, f.in.transfer.End = list.Hash(), int64(len(list)), time.Now().UTC()
	about := fmt.Sprintf("input %s consists of the %d main files (#this) of a DataLink response", f.in.Name, len(list))
	f.Notes.ListAs(siteapi.NoteInput, about, names, "")
	return nil
}

// readsDataLink reports whether an input is for the table of links itself.
func readsDataLink(in *definition.Input) bool {
	return slices.ContainsFunc(in.ContentType, func(t string) bool { return strings.Contains(strings.ToLower(t), "datalink") })
}

// resolveLinks makes the links in the document at an address absolute.
func resolveLinks(address string, links *votable.Links) {
	base, baseErr := url.Parse(address)
	for i, link := range links.Files {
		target, err := url.Parse(link)
		switch {
		case siteapi.IsS3(link):
		case baseErr != nil || err != nil: // they quote the URL
			*links = votable.Links{Gap: "the URL of its file is malformed"}
			return
		default:
			links.Files[i] = base.ResolveReference(target).String()
		}
	}
}
