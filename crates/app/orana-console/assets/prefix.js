// The path below which the console is mounted; empty for none. This file is PREFIX/assets/CHECKSUM/prefix.js.

export const PREFIX = new URL('../..', import.meta.url).pathname.slice(0, -1);
