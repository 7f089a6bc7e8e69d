// expect: ^timeout
// expect-old-webkit: ^timeout|^ok\|false$
// That engine gives up a match after a limit of its own.
// limit-ms: 900
return /^(a+)+$/.test("a".repeat(60)+"b")
