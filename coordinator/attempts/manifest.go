package attempts

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/siteapi"
)

// readManifest reads the staged parts of an attempt's manifest, checks them against the hash that the agent gave, and
// returns the results that they make. It returns nil for an attempt that has ended: then apply answers a repeated
// request, and refuses any other.
func (s *Service) readManifest(
	ctx context.Context, a Attempt, parts int, hash string, complete bool,
) (*command.Manifest, error) {
	d, err := s.definitionOf(ctx, a)
	if errors.Is(err, command.ErrStale) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	results := newResults(d)
	m, err := s.readParts(ctx, a, parts, hash, results.add)
	if err != nil {
		return nil, err
	}
	if m.Outputs, err = results.outputs(complete); err == nil && complete {
		err = s.addValues(ctx, m, d)
	}
	return m, err
}

// definitionOf returns the definition that an open attempt runs.
func (s *Service) definitionOf(ctx context.Context, a Attempt) (*definition.Definition, error) {
	j, _, err := s.openAttempt(ctx, a)
	if err != nil {
		return nil, err
	}
	entry, err := s.cfg.Definitions.Get(j.Definition + "@" + j.DefinitionVersion)
	if err != nil {
		return nil, err
	}
	return entry.Definition, nil
}

// readParts calls add with each staged part of a manifest, and returns the manifest without its outputs.
func (s *Service) readParts(
	ctx context.Context, a Attempt, parts int, hash string, add func([]*command.File) error,
) (*command.Manifest, error) {
	agentHash, stateHash := sha256.New(), sha256.New()
	staged := 0
	err := s.read(ctx, func(v *state.View) error {
		for part, err := range v.ManifestParts(a.Job, a.Epoch, 0) {
			if err != nil {
				return err
			}
			h := siteapi.PartHash(siteFiles(part.Files))
			agentHash.Write(h[:])
			stateHash.Write(command.PartHash(part.Files))
			staged++
			if err := add(part.Files); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if staged != parts || hex.EncodeToString(agentHash.Sum(nil)) != hash {
		return nil, fmt.Errorf(
			"%w: the coordinator has %d of %d parts of the list of output files; either a part is missing, or the "+
				"list's hash differs from the one that the agent sent", command.ErrIncomplete, staged, parts,
		)
	}
	return &command.Manifest{Parts: int32(parts), Hash: stateHash.Sum(nil)}, nil
}

func siteFiles(files []*command.File) []siteapi.ManifestFile {
	out := make([]siteapi.ManifestFile, len(files))
	for i, f := range files {
		out[i] = siteapi.ManifestFile{
			Output:      f.Output,
			Path:        f.Path,
			SHA256:      f.Sha256,
			Size:        f.Size,
			ContentType: f.ContentType,
		}
	}
	return out
}

// results collects the files of a manifest into the results of a job.
type results struct {
	definition *definition.Definition
	byOutput   map[string]*command.Output
	lists      map[string]filelist.List // of collections
	stayed     map[string]staySizes     // of the results that stay at the site
}

func newResults(d *definition.Definition) *results {
	return &results{
		definition: d, byOutput: map[string]*command.Output{}, lists: map[string]filelist.List{},
		stayed: map[string]staySizes{},
	}
}

func (r *results) add(files []*command.File) error {
	for _, f := range files {
		o := r.definition.Output(f.Output)
		if o == nil {
			return fmt.Errorf("%w: the definition has no output %q", command.ErrInvalid, f.Output)
		}
		if f.IsFolder() && r.definition.Format < 2 {
			return fmt.Errorf("%w: output %q contains a folder, which is allowed only in a definition of format 2",
				command.ErrInvalid, f.Output)
		}
		out := r.byOutput[f.Output]
		switch {
		case out == nil:
			out = &command.Output{Id: f.Output, Collection: o.IsCollection() || f.IsFolder()}
			if !o.IsCollection() {
				out.FileName, out.Folder = path.Base(f.Path), f.IsFolder()
				out.ModifiedNs = f.ModifiedNs
			}
			r.byOutput[f.Output] = out
		case !out.Collection, out.Folder && !strings.HasPrefix(f.Path, r.lists[f.Output][0].Path):
			return fmt.Errorf("%w: output %q has several files, but may be only one file or folder", command.ErrInvalid, f.Output)
		}
		if err := r.addStayed(out, o, f); err != nil {
			return err
		}
		addFile(out, o, f)
		if out.Collection {
			r.lists[f.Output] = append(r.lists[f.Output], filelist.Entry{Path: f.Path, SHA256: f.Sha256})
		}
	}
	return nil
}

// addStayed notes a file that stays at the site. All files of a result stay, or none.
func (r *results) addStayed(out *command.Output, declared *definition.Output, f *command.File) error {
	sizes := r.stayed[f.Output]
	switch {
	case f.IsFolder(), !f.Stayed && sizes == nil:
		return nil
	case !declared.Stay || !f.Stayed || sizes == nil && out.Files > 0:
		return fmt.Errorf("%w: output %q cannot be kept at the site, or only some of its files are marked as kept "+
			"there", command.ErrInvalid, f.Output)
	case sizes == nil:
		sizes = staySizes{}
		r.stayed[f.Output] = sizes
	}
	sizes[f.Sha256] = f.Size
	return nil
}

// addFile counts a file for a result. A collection has a media type if all its files have the same one.
func addFile(out *command.Output, declared *definition.Output, f *command.File) {
	mediaType := f.ContentType
	if mediaType == definition.AnyType || f.IsFolder() { // older agents do not look at endings
		mediaType = declared.TypeOf(f.Path)
	}
	if out.ContentType != "" && out.ContentType != mediaType {
		mediaType = declared.ContentType
	}
	out.ContentType = mediaType
	if !f.IsFolder() {
		out.Files, out.Size, out.Sha256 = out.Files+1, out.Size+f.Size, f.Sha256
	}
}

// outputs returns the results: the main one first, the others as declared. Those of a complete attempt must have the
// main one.
func (r *results) outputs(complete bool) ([]*command.Output, error) {
	var first, rest []*command.Output
	for _, o := range r.definition.Outputs {
		out := r.byOutput[o.Name]
		if out == nil {
			continue
		}
		if out.Collection {
			out.Sha256 = filelist.Hash(r.lists[o.Name].Text())
		}
		if sizes := r.stayed[o.Name]; sizes != nil && !complete {
			return nil, fmt.Errorf("%w: outputs of a job that did not complete cannot be kept at the site", command.ErrInvalid)
		} else if sizes != nil {
			out.Stay = &command.Stay{Digest: sizes.digest()}
		}
		if o.Main {
			first = append(first, out)
		} else {
			rest = append(rest, out)
		}
	}
	if complete && len(first) == 0 && r.definition.Main().Multiplicity.Min > 0 {
		return nil, fmt.Errorf("%w: the main output is not in the manifest (the list of output files)", command.ErrIncomplete)
	}
	return append(first, rest...), nil
}
