package downloads

import (
	"testing"

	"consort/shared/testenv"
)

func TestMain(m *testing.M) { testenv.MainInMemory(m).Run() }
