package opus

import (
	"cmp"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/opus"
)

// This file has the inputs of OPUS 1.0, which can be ids of files, and lists. An id becomes the link to its file, so the
// rights are checked as for any other link.

// readInputs changes the inputs of a form into what /rest takes. It returns the names of the texts that it has dropped.
func (d dialect) readInputs(
	c *fiber.Ctx, code *definition.Definition, form *request.Form, isNew bool,
) (dropped []string, err error) {
	for i := range code.Inputs {
		in := &code.Inputs[i]
		texts := slices.DeleteFunc(slices.Clone(form.Values[in.Name]), func(text string) bool { return text == "" })
		hasFile := slices.ContainsFunc(form.Files, func(f jobs.Upload) bool { return f.Name == in.Name })
		takesBoth := code.Opus == nil || in.Multiplicity.Many() && !takesLists(code, in)
		switch {
		case hasFile && len(texts) > 0 && !takesBoth: // a form sends the default of its text field too
			form.TakeAll(in.Name)
			dropped = append(dropped, opus.OldField(code, in.Name)+" (its text, because a file was sent too)")
		case len(texts) > 0:
			form.Values[in.Name], err = d.linksOf(c, code, in, texts)
		case !hasFile && isNew && code.InputPrefix() != "":
			err = d.addDefault(c, code, in, form)
		}
		if err != nil {
			return nil, err
		}
	}
	if code.InputPrefix() == definition.PrefixID {
		d.recognizeUploads(c, form.Files)
	}
	return dropped, nil
}

// recognizeUploads finds the files that a user has downloaded from /store, and sends again under the same names.
func (d dialect) recognizeUploads(c *fiber.Ctx, uploads []jobs.Upload) {
	ctx, p := request.Context(c), request.Principal(c)
	for i, u := range uploads {
		entity, _, _ := strings.Cut(u.FileName, "_")
		if start := newEntityInName.FindStringSubmatch(u.FileName); start != nil {
			entity = start[1]
		}
		if entity == u.FileName {
			continue
		}
		f, err := d.openFile(ctx, p, entity)
		if err != nil { // it stays an upload
			continue
		}
		isSame := f.SHA256 == u.Content.SHA256 && downloadName(entity, f.Name) == u.FileName
		f.Close()
		if isSame {
			uploads[i].SameAs, _ = storeReference(ctx, d.jobs, p, entity)
		}
	}
}

var newEntityInName = lazyregexp.New(`^(\w+\.[\w-]+\.[0-9]+)_`)

// addDefault adds the default of an input to a form, if that default is a list or stands for a file of this server.
func (d dialect) addDefault(c *fiber.Ctx, code *definition.Definition, in *definition.Input, form *request.Form) error {
	usual := cmp.Or(in.Default, code.Opus.Defaults[in.Name])
	items, err := d.linksOf(c, code, in, []string{usual})
	isLink := strings.HasPrefix(usual, d.base(c)+"/")
	if err != nil || len(items) == 1 && items[0] == usual && !isLink {
		return err
	}
	for _, item := range items {
		form.Add(in.Name, item)
	}
	return nil
}

// linksOf returns the items in the texts for an input, with links in place of the ids of files.
func (d dialect) linksOf(
	c *fiber.Ctx, code *definition.Definition, in *definition.Input, texts []string,
) (items []string, err error) {
	for _, text := range texts {
		if isList(code, in, text) {
			items = append(items, opus.SplitList(text)...)
		} else {
			items = append(items, text)
		}
	}
	if len(items) > jobs.MaxUploads { // the check of the job refuses them
		return items, nil
	}
	for i, item := range items {
		entity, err := d.entityIn(c, code, in, item)
		if err != nil {
			return nil, err
		}
		if entity != "" {
			items[i] = d.storeURL(c, entity)
		}
	}
	return items, nil
}

// takesLists reports whether OPUS 1.0.1 has the files of an input as one list of ids.
func takesLists(code *definition.Definition, in *definition.Input) bool {
	return code.InputPrefix() == definition.PrefixID && in.Multiplicity.Many() && !in.AsText
}

// isList reports whether commas and blanks separate items in a text. For other codes they do where nothing else fits.
func isList(code *definition.Definition, in *definition.Input, text string) bool {
	isRefused := in.ParseReference(text).Kind == definition.FromID && !in.Takes(definition.FromID)
	return takesLists(code, in) || isRefused && in.Multiplicity.Many()
}

// entityIn returns the ID of the file for which an item stands, or "". An identifier of an archive can look like such an
// ID, so it counts as one only for the codes of those versions of OPUS that read it so.
func (d dialect) entityIn(c *fiber.Ctx, code *definition.Definition, in *definition.Input, item string) (string, error) {
	if entity := d.entityOfPageLink(c, item); entity != "" {
		return entity, nil
	}
	isForArchive := in.Takes(definition.FromID) && code.InputPrefix() == ""
	if item == "" || isForArchive || in.ParseReference(item).Kind != definition.FromID {
		return "", nil
	}
	if isNewEntity(item) || isNewInput(item) {
		return item, nil
	}
	_, err := d.jobs.FormerFileReference(request.Context(c), item)
	if errors.Is(err, command.ErrNotFound) {
		return "", nil
	}
	return item, err
}

// entityOfPageLink returns the ID in a link that was copied from the web pages of OPUS, or "".
func (d dialect) entityOfPageLink(c *fiber.Ctx, text string) string {
	link, err := url.Parse(text)
	if err != nil || !strings.HasSuffix(link.Path, "/proxy/store") {
		return ""
	}
	base, err := url.Parse(d.base(c))
	if err != nil || link.Host != "" && link.Hostname() != base.Hostname() {
		return ""
	}
	return link.Query().Get("ID")
}

var newInput = lazyregexp.New(`^(\w+)\.input-(\w+)\.([1-9][0-9]{0,2})$`)

// isNewInput reports whether an ID was made by idsOfInput.
func isNewInput(entity string) bool {
	m := newInput.FindStringSubmatch(entity)
	return m != nil && ids.ValidJob(m[1])
}

// idsOfInput returns the IDs of the files of an input, with blanks between them. A URL stays as it is.
func idsOfInput(j *jobs.Job, name string) string {
	var list []string
	files := 0
	for _, in := range j.InputsAsGiven() {
		switch {
		case in.Name != name:
		case in.Gone: // it is in the list, so that a client which sends the list again is refused
			list = append(list, cmp.Or(in.FormerId, "unknown"))
		default:
			files++
			list = append(list, cmp.Or(in.FormerId, in.Url, j.Id+".input-"+name+"."+strconv.Itoa(files)))
		}
	}
	return strings.Join(list, " ")
}

// listedInputs returns the values of the inputs that are shown as lists, by their names. An imported job with several
// files in one input comes from OPUS 1.0.1, also if its version of the code does not say so. An input that lacks
// its file has no link, so it shows the id too.
func listedInputs(j *jobs.Job) map[string]string {
	lists := map[string]string{}
	for i := range j.Definition.Inputs {
		in := &j.Definition.Inputs[i]
		list := idsOfInput(j, in.Name)
		wasList := j.RanElsewhere() && strings.Contains(list, " ")
		if wasList || slices.Contains(j.IncompleteInputs(), in.Name) || list != "" && takesLists(j.Definition, in) {
			lists[in.Name] = list
		}
	}
	return lists
}
