// Constants that `prepare.mjs` puts in front of the scripts.

/** `sys.implementation.cache_tag`, which is part of the name of a `.pyc` file. */
declare const BYTECODE_TAG: string;
/** The first line of a bytecode cache entry that this runtime can use. */
declare const BYTECODE_VERSION: string;
/** The directory in which wheels are installed. */
declare const SITE_PACKAGES: string;
