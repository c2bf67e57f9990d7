package room

// Reserved returns the bytes that all claims have yet to write. It does not measure the disk.
func (a *Account) Reserved() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.Claim().reservedByOthers()
}
