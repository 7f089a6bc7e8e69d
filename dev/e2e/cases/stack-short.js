// expect: ^ok\|true$
return new Error("x").stack.length<10000
