package database

import "github.com/weirflow/weir/database/internal/storage"

// StoredData describes the databases at a location to package checkpoint/store/move.
type StoredData = storage.ServerData
