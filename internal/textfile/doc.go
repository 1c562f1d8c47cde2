// Package textfile reads the files that users save: configuration, policies, keys, certificates, tokens and passcodes.
// Editors and shells add byte order marks, write UTF-16 and end lines in CR LF; none of that is content.
package textfile
