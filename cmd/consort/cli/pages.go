package cli

// maxPage is the largest page that the server sends.
const maxPage = 500

// pageReader reads one page of at most size items. next is the cursor of the following page, or "" after the last one.
type pageReader[T any] func(cursor string, size int) (items []T, next string, err error)

// readPagedList reads up to limit items; 0 is no limit. It also returns whether there are more. The list is never nil,
// so that its JSON is an array.
func readPagedList[T any](limit int, read pageReader[T]) (all []T, more bool, err error) {
	all = []T{}
	cursor := ""
	for {
		size := maxPage
		if limit > 0 {
			size = min(maxPage, limit-len(all))
		}
		items, next, err := read(cursor, size)
		if err != nil {
			return nil, false, err
		}

		all = append(all, items...)
		if next == "" || next == cursor || limit > 0 && len(all) >= limit {
			return all, next != "", nil
		}
		cursor = next
	}
}
