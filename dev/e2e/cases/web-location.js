// expect: ^ok\|\["https://job\.invalid/","https://job\.invalid/","null"\]$
// program: yes
const before=location.href;location.href="http://127.0.0.1:CAN/hit";location="http://127.0.0.1:CAN/hit";
return [before,import.meta.url,origin]
