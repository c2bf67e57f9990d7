package streams

// Path returns the absolute path of a regular file, or "".
func Path(stream any) string {
	f, info := open(stream)
	if info == nil || !info.Mode().IsRegular() {
		return ""
	}
	return pathOf(f, info)
}
