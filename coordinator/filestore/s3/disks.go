package s3

import (
	"context"

	"consort/coordinator/content"
	"consort/coordinator/filestore"
	"consort/coordinator/peer"
)

const callOnDisk = "files/on-disk" // for each file, whether the node's disk has it

func (s *Store) handleOnDisk(_ context.Context, _ string, files []content.File) ([]bool, error) {
	has := make([]bool, len(files))
	for i, f := range files {
		stored, err := s.cfg.Disk.Stat(f.SHA256)
		has[i] = err == nil && stored.Size == f.Size
	}
	return has, nil
}

// inspectDisks returns the conditions of files that are not in the bucket. After a move from the local store or after a
// restore, the disks of the nodes have them until emptyDisk has uploaded them.
func (s *Store) inspectDisks(ctx context.Context, files []content.File) map[content.File]filestore.Condition {
	if len(files) == 0 {
		return nil
	}
	own, _ := s.handleOnDisk(ctx, "", files)
	answers, others := [][]bool{own}, s.cfg.Replica.Others()
	for _, m := range others {
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		has, err := peer.CallJSON[[]bool](asking, s.cfg.Port, m.At(), callOnDisk, files)
		cancel()
		if err == nil && len(has) == len(files) {
			answers = append(answers, has)
		}
	}

	conditions := map[content.File]filestore.Condition{}
	for i, f := range files {
		copies := 0
		for _, has := range answers {
			if has[i] {
				copies++
			}
		}
		switch {
		case copies > min(1, len(others)): // it survives the loss of a node, or there is only one
			conditions[f] = filestore.Moving
		case copies > 0:
			conditions[f] = filestore.Unsafe
		case len(answers) <= len(others):
			conditions[f] = filestore.Away
		default:
			conditions[f] = filestore.Lost
		}
	}
	return conditions
}
