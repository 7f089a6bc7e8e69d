// The page is whole without it.
import { findable } from '{{sibling:finding.js}}';

findable('Find a package or licence');
