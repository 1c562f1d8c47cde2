// Package mistakes recognizes settings that are valid, but probably not what their author meant: several items in the
// place of one, or the name of a secret in the place of the secret. Its results never hold the value.
package mistakes
