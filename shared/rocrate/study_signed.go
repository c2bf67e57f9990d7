package rocrate

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"consort/shared/definition"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

// checkSignature compares a record with what its site has signed.
func (c *checker) checkSignature(j *userapi.JobRecord) error {
	if j.Signed == "" {
		c.Unsigned++
		return nil
	}
	key, err := ssh.NewPublicKey(ed25519.PublicKey(j.SiteKey))
	if err != nil || !ed25519.Verify(j.SiteKey, []byte(j.Signed), j.Signature) {
		return errors.New("the site's signature is not valid")
	}
	c.Keys[j.Site+" "+ssh.FingerprintSHA256(key)]++

	p, other := j.Payload(), ""
	switch {
	case p.Job != cmp.Or(j.ReusedFrom, j.ID) || p.Site != j.Site || p.ClusterID != c.ClusterID || p.Outcome != "committed":
		other = "a different job"
	case p.Digest != c.digests[j.Code]:
		other = "a different code"
	case p.ManifestHash != manifestHash(j):
		other = "different results"
	case !hasInputs(p, j):
		other = "different inputs"
	case j.Redacted, p.Request != "" && p.Request != requestHash(j), p.Request == "" && !hasArguments(p, c.sources[j.Code], j):
		other = "different values"
	case slices.ContainsFunc(p.Facts.Notes, func(note string) bool { return isDropped(note, j.Notes) }):
		other = "a note that is missing from the record"
	case p.Request == "":
		c.ByOld++
	}
	if other != "" {
		return fmt.Errorf("the site's signed statement names %s", other)
	}
	return nil
}

// isDropped reports whether a record lacks a doubt of the site. The coordinators may have cut it.
func isDropped(note string, notes []string) bool {
	isDoubt := func(note string) bool { return siteapi.Note{Text: note}.Is(siteapi.NoteDoubt) }
	return isDoubt(note) && !slices.ContainsFunc(notes, isDoubt)
}

func manifestHash(j *userapi.JobRecord) string {
	parts := make([][]siteapi.ManifestFile, len(j.Results))
	for i, part := range j.Results {
		for _, f := range part {
			parts[i] = append(parts[i], siteapi.ManifestFile{
				Output: f.Output, Path: f.Path, SHA256: f.SHA256, Size: f.Size, ContentType: f.ContentType,
			})
		}
	}
	return siteapi.ManifestHash(parts)
}

func requestHash(j *userapi.JobRecord) string {
	lease := siteapi.Lease{Created: j.Created, Resources: j.Resources, Parameters: j.Values}
	for i, in := range j.Inputs {
		if lease.Inputs = append(lease.Inputs, siteapi.Input{Name: in.Name, FileName: in.FileName}); in.IsList {
			lease.Inputs[i].ListSize = 1
		}
	}
	return lease.RequestHash()
}

func hasInputs(p *siteapi.FragmentPayload, j *userapi.JobRecord) bool {
	var stored []siteapi.File
	for i, in := range j.Inputs {
		if fetched := p.Facts.Transfers; in.URL == "" {
			stored = append(stored, siteapi.File{Path: in.Name, SHA256: in.SHA256, Size: in.Size})
		} else if in.SHA256 != "" && (i >= len(fetched) || fetched[i].SHA256 != in.SHA256) {
			return false
		}
	}
	return slices.Equal(stored, slices.DeleteFunc(p.Inputs, func(f siteapi.File) bool { return f.SHA256 == "" }))
}

// hasArguments checks the values of a stored record that signs only the command. Its arguments that name no input
// must be there in their order, unless it was cut.
func hasArguments(p *siteapi.FragmentPayload, source *Source, j *userapi.JobRecord) bool {
	if source == nil || slices.Contains(p.Argv, "…") || p.Argv == nil {
		return true
	}
	d, given := *source.Definition, map[string][]string{}
	for _, v := range j.Values {
		given[v.Name] = v.Values
	}
	d.Run.Command = slices.DeleteFunc(slices.Clone(d.Run.Command), func(e definition.Element) bool {
		text := strings.Join(e.List, " ")
		return strings.Contains(text, "{job.") || strings.Contains(text, "{resource.")
	})
	values := d.Effective(func(name string) []string { return given[name] })
	for _, in := range j.Inputs {
		values = values.WithoutText(in.Name)
	}
	left, _ := d.Argv(definition.ArgvContext{Values: values, Script: d.Run.Script})
	for _, argument := range p.Argv {
		if len(left) > 0 && left[0] == argument {
			left = left[1:]
		}
	}
	return len(left) == 0 || len(d.Run.Command) == 0
}
