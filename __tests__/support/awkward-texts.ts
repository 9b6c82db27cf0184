/** Texts that a shell or SQL could take for syntax. Those that run create the file `ran` in the working directory. */
export const AWKWARD_TEXTS: readonly string[] = [
  ["", "a b", "it's", 'a"b', "a\\", "a\\nb\\c", "-n", "*", "~", "#a", "!a", "=a", "100%s", "é中́😀\u0081"],
  ["`touch ran`", "$(touch ran)", "$HOME", "a&touch ran", "a|touch ran", "a;touch ran", "a>ran"],
  ["'$(touch ran)'", '"$(touch ran)"', "a\ntouch ran\nb", "a\nGVFX_END_OF_SCRIPT\ntouch ran\nb"],
].flat();
