// Package pgcatalog presents the catalog of a database as PostgreSQL's: the type OIDs, the relations of pg_catalog and
// information_schema, and the system information functions. Clients' catalog queries run as ordinary SQL over them.
//
// A [Snapshot] serves one statement. It builds the rows of a relation when a query names it, so nothing is stored or kept up to
// date. Relations for objects that a database cannot have, such as triggers, are empty.
//
// The OID of an object is its id. The OIDs of what the catalog does not store, such as the index of a primary key, are derived from
// that id, and the OID of a stream from its name, because clients pass them from one query to the next.
package pgcatalog
