// expect: ^error\|TypeError: iterations times length is more than
// expect-oldest-chromium: ^error\|.*crypto.subtle is missing
// In that browser, a worker from a data: URL is no secure context.
// Each block of a long key takes all rounds anew.
const key=await crypto.subtle.importKey("raw",new Uint8Array(8),"PBKDF2",false,["deriveBits","deriveKey"]);
const how={name:"PBKDF2",hash:"SHA-256",salt:new Uint8Array(8),iterations:1e6};
const refused=await crypto.subtle.deriveBits(how,key,-8).then(()=>false,(error)=>/times length/.test(error.message));
return refused?crypto.subtle.deriveKey(how,key,{name:"HMAC",hash:"SHA-256",length:2**24},false,["sign"]).then(()=>"ESCAPED"):"ESCAPED"
