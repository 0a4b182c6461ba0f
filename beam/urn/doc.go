// Package urn has the URNs of Beam's transforms, coders, environments, requirements and metrics. A test compares them
// with the list in Beam's model, so it fails when an upgrade of Beam adds one.
package urn
