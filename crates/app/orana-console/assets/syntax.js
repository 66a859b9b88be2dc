// Splits a line into parts with colors. Each line stands alone, so that a key press colors only one line.

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'[^']*'`;
const VARIABLE = String.raw`(?<variable>\$\{[^}]*\})`;
const LITERAL = String.raw`(?<literal>(?<![\w.:/@-])(?:-?\d[\d.]*[a-zA-Z]{0,2}|true|false|null)(?![\w.:/@-]))`;
const MARKUP = String.raw`(?<comment><!--.*?(?:-->|$))|(?<name><[/?!]?[\w:.-]+|[/?]?>)|(?<string>${QUOTED})|${VARIABLE}`;
/** Patterns may need a time that grows with the square of this. */
const MAX_LINE_LENGTH = 2000;

// The name of a group is the class of its text.
const PATTERNS = new Map(Object.entries({
  yaml: String.raw`(?<comment>(?<!\S)#.*)|(?<name>(?<=^[\s-]*)(?:${QUOTED}|[^\s#'"{[-][^#]*?)(?=:(?:\s|$)))|${VARIABLE}|(?<string>${QUOTED})|${LITERAL}`,
  json: String.raw`(?<name>"(?:[^"\\]|\\.)*"(?=\s*:))|(?<string>${QUOTED})|(?<literal>-?\d[\d.eE+-]*|true|false|null)`,
  properties: String.raw`(?<comment>^\s*[#!].*)|(?<name>^[^=:]+(?=[=:]))|${VARIABLE}|${LITERAL}`,
  toml: String.raw`(?<comment>#.*)|(?<name>^\s*\[.*\]|^[^=#]+(?==))|(?<string>${QUOTED})|${LITERAL}`,
  xml: MARKUP,
  html: MARKUP,
}).map(([syntax, pattern]) => [syntax, new RegExp(pattern, 'g')]));

/** Returns texts and elements. */
export function color(line, syntax) {
  const pattern = PATTERNS.get(syntax);
  if (!pattern || line.length > MAX_LINE_LENGTH) return [line];
  const parts = [];
  let end = 0;
  for (const match of line.matchAll(pattern)) {
    const part = document.createElement('span');
    part.className = Object.keys(match.groups).find(name => match.groups[name] !== undefined);
    part.textContent = match[0];
    parts.push(line.slice(end, match.index), part);
    end = match.index + match[0].length;
  }
  return [...parts, line.slice(end)];
}
