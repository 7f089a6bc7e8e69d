// expect: BLOCKED
// expect-oldest-firefox: ^ok\|"undefined"$
// That browser runs such a module, with the globals that eval has.
return import("data:text/javascript,export default typeof fetch").then(it=>it.default,()=>"BLOCKED")
