package opus

func (m *importer) checkScript(script string) {}
