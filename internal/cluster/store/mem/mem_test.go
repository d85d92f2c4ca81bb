package mem_test

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/testing/storetest"
)

func TestStore(t *testing.T) {
	storetest.Run(t, storetest.Knobs{Many: 1500}, func(*testing.T) store.Store { return &mem.Store{Name: "test"} })
}
