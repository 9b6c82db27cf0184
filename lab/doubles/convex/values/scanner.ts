/** JSON tokenizer that preserves the text of numbers, to distinguish an int64 (`1`) from a float (`1.0`). */
const STRING_PATTERN = /"(?:[^"\\]|\\.)*"/y;
const NUMBER_PATTERN = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?(?![\d.])/y;
const WHITESPACE_PATTERN = /[\t\n\r ]*/y;

export class JsonScanner {
  private at = 0;
  constructor(private readonly text: string) {}

  /** Position in the text, in UTF-16 units. */
  get position(): number {
    return this.at;
  }

  private fail(expected: string): never {
    throw new Error(`JSON: expected ${expected} at character ${this.at} of ${JSON.stringify(this.text.slice(0, 200))}`);
  }

  skipWhitespace(): void {
    WHITESPACE_PATTERN.lastIndex = this.at;
    WHITESPACE_PATTERN.exec(this.text);
    this.at = WHITESPACE_PATTERN.lastIndex;
  }

  /** Consumes a punctuation character if it is next, and returns whether it was. */
  consumeIf(character: string): boolean {
    this.skipWhitespace();
    if (this.text[this.at] !== character) return false;
    this.at++;
    return true;
  }

  /** Returns whether a punctuation character is next, without consuming it. */
  isNext(character: string): boolean {
    this.skipWhitespace();
    return this.text[this.at] === character;
  }

  expect(character: string): void {
    if (!this.consumeIf(character)) this.fail(`"${character}"`);
  }

  private readToken(pattern: RegExp, what: string): string {
    pattern.lastIndex = this.at;
    const found = pattern.exec(this.text);
    if (!found) this.fail(what);
    this.at = pattern.lastIndex;
    return found[0];
  }

  readString(): string {
    this.skipWhitespace();
    const token = this.readToken(STRING_PATTERN, "a string");
    const value = JSON.parse(token) as string;
    // Reject unpaired surrogates, which Convex's UTF-8 strings cannot represent.
    if (token.includes("\\u") && /\p{Surrogate}/u.test(value)) this.fail("a whole surrogate pair in the string before");
    return value;
  }

  /** Scans an object, calling `member` for each key. The callback must consume the value. */
  scanObject(member: (name: string) => void): void {
    this.expect("{");
    if (this.consumeIf("}")) return;
    do {
      const name = this.readString();
      this.expect(":");
      member(name);
    } while (this.consumeIf(","));
    this.expect("}");
  }

  /**
   * Consumes a scalar, and returns a number's text or any other scalar's value. Returns undefined if no scalar is next.
   */
  readScalar(): { number: string } | { value: string | boolean | null } | undefined {
    this.skipWhitespace();
    const next = this.text[this.at];
    if (next === '"') return { value: this.readString() };
    if (next === "-" || (next >= "0" && next <= "9")) return { number: this.readToken(NUMBER_PATTERN, "a number") };
    for (const [word, value] of [
      ["true", true],
      ["false", false],
      ["null", null],
    ] as const) {
      if (this.text.startsWith(word, this.at)) {
        this.at += word.length;
        return { value };
      }
    }
    return undefined;
  }

  /** Scans an array, calling `element` for each element. The callback must consume the element. */
  scanArray(element: () => void): void {
    this.expect("[");
    if (this.consumeIf("]")) return;
    do element();
    while (this.consumeIf(","));
    this.expect("]");
  }

  /** Consumes the next value and returns its raw text. */
  readRawValue(): string {
    this.skipWhitespace();
    const start = this.at;
    this.skip();
    return this.text.slice(start, this.at);
  }

  private skip(): void {
    this.skipWhitespace();
    const next = this.text[this.at];
    if (next === "{") this.scanObject(() => this.skip());
    else if (next === "[") this.scanArray(() => this.skip());
    else if (this.readScalar() === undefined) this.fail("a value");
  }

  /** Throws unless only whitespace remains. */
  expectEnd(): void {
    this.skipWhitespace();
    if (this.at !== this.text.length) this.fail("the end");
  }
}
