// @ts-check
// This file changes Pyodide's JavaScript, and is under Pyodide's licence: MPL 2.0.
//
// JavaScript gets an address above 2 GiB as a negative number. A typed array counts such an index from its end, and so
// gives other bytes without an error. These are the functions of Pyodide that pass an address on as it came.

/** Pairs of a text that occurs once in `pyodide.asm.mjs` and its replacement. */
export const UNSIGNED_ADDRESSES = [
  ['function _python2js_ascii(ptr,len){', 'ptr'],
  ['function _python2js_buffer_inner(buf,itemsize,ndim,format,shape,strides,suboffsets){', 'buf'],
  ['function JsvBuffer_assignFromPtr(buf,ptr){', 'ptr'],
  ['function JsvBuffer_assignToPtr(buf,ptr){', 'ptr'],
].map(([head, address]) => [head, `${head}${address}>>>=0;`]);
