package opus

import (
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/shared/definition"
	"consort/shared/opus"
	"consort/shared/setting"
)

// control is a field that all codes have.
type control struct {
	name, field string // in OPUS, and below /rest; without a field, it is ignored
	about       string // for forms; "": they do not offer it
}

const memoryField = definition.ResourcePrefix + "memory"

var controls = []control{
	{"PHASE", "PHASE", ""},
	{"runId", setting.LabelField, "Label by which you find the job again"},
	{"executionDuration", setting.RunLimitField, "Run limit in seconds"},
	{"destruction", setting.DestroyField, "When the files of the job are deleted"},
	{"uws_quote", "", "Has no effect"},
	{"slurm_mem", memoryField, "Memory for each node, such as 500mb or 1gb"},
	{"slurm_nodes", definition.ResourcePrefix + "nodes", "Number of nodes"},
	{"slurm_ntasks-per-node", definition.ResourcePrefix + "cores", "Number of cores for each node"},
}

// ReadForm ignores the unknown fields of a new job, because clients of OPUS send many. In a change they are errors.
func (d dialect) ReadForm(
	c *fiber.Ctx, code *definition.Definition, store request.Store,
) (form *request.Form, ignored []string, err error) {
	limits := request.FormLimits()
	limits.AsSent = true
	sent, err := request.ParseFormAndQuery(c, limits, store)
	if err == nil && c.Params("name") != "" {
		sent, ignored, err = oneParameter(c, sent)
	}
	if err != nil {
		return nil, nil, err
	}

	form, isNew := request.Pairs{}.Form(), c.Params("id") == ""
	for _, name := range sent.Names() {
		field, values, known := translateField(code, name, sent.Values[name])
		if !known && isNew {
			ignored = append(ignored, name)
			continue
		}
		for _, value := range values {
			form.Add(field, value)
		}
	}
	for _, file := range sent.Files {
		name, known := opus.Field(code, file.Name)
		if known {
			file.Name = name
		} else if isNew {
			ignored = append(ignored, file.Name)
			continue
		}
		form.Files = append(form.Files, file)
	}
	dropped, err := d.readInputs(c, code, form, isNew)
	return form, append(ignored, dropped...), err
}

// translateField returns a field as /rest takes it. One that is not known stays as it is.
func translateField(
	code *definition.Definition, name string, sent []string,
) (field string, values []string, known bool) {
	if field, known = opus.Field(code, name); known {
		return field, sent, true
	}
	i := slices.IndexFunc(controls, func(c control) bool { return strings.EqualFold(c.name, name) })
	if i < 0 || controls[i].field == "" {
		return name, sent, false
	}
	field = controls[i].field
	for _, value := range sent {
		if field == memoryField {
			value = inBytes(value)
		}
		if value != "" { // forms send their empty fields too
			values = append(values, value)
		}
	}
	return field, slices.Compact(values), true // some clients send PHASE both in the query and in the body
}

// inBytes converts a size of Slurm. Other text is left for the check of the job, which names all mistakes at once.
func inBytes(text string) string {
	size, err := opus.ParseMemory(text)
	if err != nil {
		return text
	}
	return strconv.FormatInt(int64(size), 10) + " B"
}

// oneParameter returns the form that sets the parameter in the path to VALUE, which is text or a file. Of the other
// fields it keeps only PHASE.
func oneParameter(c *fiber.Ctx, sent *request.Form) (form *request.Form, ignored []string, err error) {
	name, err := request.Param(c, "name")
	if err != nil {
		return nil, nil, err
	}
	form, hasValue := request.Pairs{}.Form(), false
	for _, field := range sent.Names() {
		switch values := sent.Values[field]; strings.ToUpper(field) {
		case "VALUE":
			form.Values[name], hasValue = append(form.Values[name], values...), true
		case "PHASE":
			form.Values[field] = values
		default:
			ignored = append(ignored, field)
		}
	}
	for _, file := range sent.Files {
		if !strings.EqualFold(file.Name, "VALUE") {
			ignored = append(ignored, file.Name)
			continue
		}
		file.Name, hasValue = name, true
		form.Files = append(form.Files, file)
	}
	if !hasValue {
		return nil, nil, httperror.BadRequest("VALUE is missing")
	}
	return form, ignored, nil
}
