/* Made by `make page`; do not edit. Sources: aa0427d5cca89f9ffdcbbe213d7a848e2439109e477bee7a6276423ecd5c2b31 */
/* Includes Preact.

The MIT License (MIT)

Copyright (c) 2015-present Jason Miller

Permission is hereby granted, free of charge, to any person obtaining a copy
of this software and associated documentation files (the "Software"), to deal
in the Software without restriction, including without limitation the rights
to use, copy, modify, merge, publish, distribute, sublicense, and/or sell
copies of the Software, and to permit persons to whom the Software is
furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all
copies or substantial portions of the Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR
IMPLIED, INCLUDING BUT NOT LIMITED TO THE WARRANTIES OF MERCHANTABILITY,
FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE
AUTHORS OR COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER
LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR OTHERWISE, ARISING FROM,
OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE
SOFTWARE.
*/
(()=>{var S,Pt,An,Z,et,Ce,$t,we,Ot,ot,tt,Et,pe=Symbol.for("pv"),Pe={},$e=[],Tn=/^m(i|n|o|s|text|space)$/,At=Array.isArray,Tt=$e.slice,ne=Object.assign;function te(t){
t&&t.parentNode&&t.remove()}function xe(t,e,n,o,s){var i={type:t,props:e,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:pe,__v:s||++Pt,__i:-1,__u:0};return!s&&S.vnode&&S.
vnode(i),i}function w(t){return t.children}function Se(t,e){this.props=t,this.context=e,this.__g=0}function oe(t,e){if(e!=null){for(var n;e<t.__k.length;e++)if((n=t.__k[e])&&
n.__e)return n.__e;if(typeof t.type!="function"||t.props.__P)return null}return t.__&&oe(t.__,t.__i+1)}function nt(t){(8&t.__g||(t.__g|=8,Z.push(t),Ce++))&&et==
S.debounceRendering||((et=S.debounceRendering)||queueMicrotask)(Nt)}function Nt(){try{for(var t,e,n,o,s,i,a,c=1;Z.length;)if(S.__k&&S.__k(),Z.length>c&&Z.sort($t),
t=Z.shift(),c=Z.length,t&&8&t.__g&&(s=t.__P)&&(o=(e=t.__v).__e,i=[],a=[],(n=ne({constructor:pe},e)).__v=e.__v+1,S.vnode&&S.vnode(n),st(s,n,e,t.__n,s.namespaceURI,
32&e.__u?[o]:null,i,o||oe(e),32&e.__u,a),n.__v=e.__v,n.__.__k[n.__i]=n,Dt(i,n,a),e.__=e.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(l){return l&&(n.__e=l.__e)})}finally{(Ce=Z.length)&&(et||queueMicrotask)(Nt)}}function Lt(t,e,n,o,s,i,a,c,l,p,f){var d,_,u,m,h,g,k,b=o.__k||$e;for(At(
e)||(e=[e]),l=Nn(n,e,b,l,g=e.length),d=0;d<g;d++)(u=n.__k[d])!=null&&(_=~u.__i&&b[u.__i]||Pe,u.__i=d,k=st(t,u,_,s,i,a,c,l,p,f),m=u.__e,(_.ref!=u.ref||8&_.__u)&&
(_.ref&&rt(_.ref,null,u,_),u.ref&&f.push(u.ref,u.__c||m,u)),h=h||m,!(4&u.__u)||u.__v&&l&&l==_.__e&&typeof u.type=="function"?typeof u.type=="function"&&k!==void 0?
l=k:m&&(l=m.nextSibling):l=It(u,l,t,!_.__v),_.__&&(_.__=_.__e=null),u.__u&=-21);return n.__e=h,l}function Nn(t,e,n,o,s){var i,a,c,l,p,f,d,_,u,m=n.length,h=m,g=0,
k=0,b=t.__k=Array(s);for(i=0;i<s;i++)(a=e[i])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=b[i]=xe(null,a):At(
a)?a=b[i]=xe(w,{children:a}):a.constructor===pe&&a.__b?a=b[i]=xe(a.type,a.props,a.key,a.ref,a.__v):b[i]=a,l=i+g,a.__=t,a.__b=t.__b+1,c=null,~(p=a.__i=Ln(a,n,l,h))&&
(h--,(c=n[p])&&(c.__u|=2)),c&&c.__v?(a.__u|=16,p==l-1?g--:p==l+1?g++:p!=l&&(p>l?g--:g++,k=1)):(~p||(s>m?g--:s<m&&g++),typeof a.type!="function"&&(a.__u|=4))):b[i]=
null;if(k){for(f=[],d=[],i=0;i<s;i++)if((a=b[i])&&16&a.__u){for(g=0,_=f.length;g<_;)f[u=g+_>>1]<a.__i?g=u+1:_=u;f[g]=a.__i,d[i]=g+1}for(g=f.length;i--;)d[i]&&(d[i]==
g?g--:b[i].__u|=4)}if(h)for(i=0;i<m;i++)!(c=n[i])||2&c.__u||(c.__e==o&&(o=oe(c)),it(c,c));return o}function It(t,e,n,o){var s,i,a,c,l;if(typeof t.type=="functio\
n"){if(t.props.__P)return e;if(s=t.__k)for(i=0;i<s.length;i++)(a=s[i])&&(a.__=t,e=It(a,e,n,!1));return e}for(e&&!e.parentNode&&(e=oe(t))&&!e.parentNode&&(e=null),
c=t.__e,l=e;l&&l.nodeType==8;)l=l.nextSibling;for(c!=l&&(!o&&n.moveBefore&&c.parentNode?n.moveBefore(c,e):n.insertBefore(c,e||null)),e=c;(e=e&&e.nextSibling)&&e.
nodeType==8&&!e.data.startsWith("$s"););return e}function Ln(t,e,n,o){var s,i=t.key,a=t.type,c=e[n],l=c&&!(2&c.__u);if(c===null&&i==null||l&&i==c.key&&a==c.type)return n;if(o>(l?1:0)){for(s=n-1;s>=0;s--)if((c=
e[s])&&!(2&c.__u)&&i==c.key&&a==c.type)return s;for(s=n+1;s<e.length;s++)if((c=e[s])&&!(2&c.__u)&&i==c.key&&a==c.type)return s}return-1}function Ct(t,e,n){n==null&&
(n=""),e[0]=="-"?t.setProperty(e,n):t[e]=n}function ke(t,e,n,o,s){var i,a;if(e=="style")if(typeof n=="string")t.style.cssText=n;else{if(typeof o=="string"&&(t.style.
cssText=o=""),o)for(e in o)n&&e in n||Ct(t.style,e);if(n)for(e in n)o&&n[e]===o[e]||Ct(t.style,e,n[e])}else if(e[0]=="o"&&e[1]=="n")typeof n!="function"&&(n=null),
(t.__e||(t.__e={}))[e]=n,n&&typeof o=="function"||(a=tt[e]||(tt[e]=In(e)),(t.__a||(t.__a={}))[e]=ot,i=e!=(e=e.replace(Ot,"$1")),(e=e.slice(2))[0]<"a"&&(e=e.toLowerCase()),
n?t.addEventListener(e,a,i):t.removeEventListener(e,a,i));else{if(s=="http://www.w3.org/2000/svg")e=e.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(e!=
"width"&&e!="height"&&e!="href"&&e!="list"&&e!="form"&&e!="tabIndex"&&e!="download"&&e!="rowSpan"&&e!="colSpan"&&e!="role"&&e!="popover"&&e in t)try{return void(t[e]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&e[4]!="-"?t.removeAttribute(e):t.setAttribute(e,e=="popover"&&n==1?"":n)}}function In(t){return function(e){
var n=this.__e;if(n){if(n=n[t],e[we]==null)e[we]=ot++;else if(e[we]<this.__a[t])return;return n(S.event?S.event(e):e)}}}function st(t,e,n,o,s,i,a,c,l,p){var f,d,
_,u,m,h,g,k,b,M,x,Q,ee,fe,y,U,H,B,X=e.type;if(e.constructor!==pe)return null;128&n.__u&&(l=32&n.__u,f=n.__c.__z)&&(e.__u|=l,d=i=[],f.nodeType==8?c=Me(f,i):i.push(
f),c=i[0]||c),(f=S.__b)&&f(e);e:if(typeof X=="function"){_=a.length;try{if(k=e.props,b=(f=X.prototype)&&f.render,M=(f=X.contextType)&&o[f.__c],x=f?M?M.props.value:
f.__:o,(u=n.__c)?(e.__c=u,2&u.__g&&(u.__g|=1)):(b?e.__c=u=new X(k,x):(e.__c=u=new Se(k,x),u.constructor=X,u.render=Dn),M&&M.sub(u),u.state||(u.state={}),u.__n=o,
u.__g|=8,u.__h=[],u.__k=[]),b&&(u.__s||(u.__s=u.state),X.getDerivedStateFromProps&&(u.__s==u.state&&(u.__s=ne({},u.__s)),ne(u.__s,X.getDerivedStateFromProps(k,u.
__s)))),m=u.props,h=u.state,u.__v=e,n.__c){if(k!==m&&b&&!X.getDerivedStateFromProps&&u.componentWillReceiveProps&&u.componentWillReceiveProps(k,x),e.__v==n.__v&&
!(8&u.__g)||!(4&u.__g)&&u.shouldComponentUpdate&&u.shouldComponentUpdate(k,u.__s,x)===!1){e.__v!=n.__v&&(u.props=k,u.state=u.__s,u.__g&=-9),e.__e=n.__e,e.__k=n.
__k,e.__k.some(function(F){F&&(F.__=e)}),$e.push.apply(u.__h,u.__k),u.__k=[],u.__h.length&&a.push(u),c=oe(n);break e}u.componentWillUpdate&&u.componentWillUpdate(
k,u.__s,x),b&&u.componentDidUpdate&&u.__h.push(function(){u.componentDidUpdate(m,h,g)})}else b&&!X.getDerivedStateFromProps&&u.componentWillMount&&u.componentWillMount(),
b&&u.componentDidMount&&u.__h.push(u.componentDidMount);u.context=x,u.props=k,u.__P=t,u.__g&=-5,Q=S.__r,ee=b?1:25;do u.__g&=-9,Q&&Q(e),f=u.render(u.props,u.state=
u.__s,u.context);while(8&u.__g&&--ee);b&&($e.push.apply(u.__h,u.__k),u.__k=[]),u.state=u.__s,u.getChildContext&&(o=ne({},o,u.getChildContext())),b&&n.__c&&u.getSnapshotBeforeUpdate&&
(g=u.getSnapshotBeforeUpdate(m,h)),fe=f&&f.type===w&&f.key==null?f.props.children:f,k.__P&&(f=c,s=(t=k.__P).namespaceURI,l=i=null,n.props&&n.props.__P!=t&&(n.__k.
some(function(F){F&&it(F,F)}),n.__k=null),c=n.__k&&oe(n,0)),c=Lt(t,fe,e,n,o,s,i,a,c,l,p),k.__P&&(e.__e=null,c=f),e.__u&=-161,d&&d.some(te),u.__h.length&&a.push(
u),1&u.__g&&(u.__g&=-4)}catch(F){if(a.length=_,e.__v=null,l||i)if(F&&F.then){if(e.__u|=128|l,i){for(~(H=i.indexOf(c||void 0))||(H=i.length);(B=i[H-1])&&B.nodeType==
8;)H--;for(;H<i.length;H++)if(B=i[H])if(i[H]=null,y){if(B==U)break}else{if(B.nodeType!=8)break;B.data.startsWith("$s")&&(U=Me(y=B))}}if(!y){for(;c&&c.nodeType==
8&&c.nextSibling;)c=c.nextSibling;y=c}(f=Me(y=e.__c.__z||(e.__c.__z=y)))?(e.__e=y,c=f):e.__e=c,c=c&&c.nextSibling}else i&&i.some(te);else e.__e=n.__e;e.__k||(e.
__k=n.__k||[]),e.__k.some(function(Mt){Mt&&(Mt.__=e)}),F&&F.then||Rt(e),(f=n.__c)&&f.__v!=e&&((e.__c=f).__v=e),S.__e(F,e,n)}}else c=e.__e=Rn(n.__e,e,n,o,s,i,a,l,
p,t);return(f=S.diffed)&&f(e),c}function Me(t,e){if(t&&t.nodeType==8&&t.data.startsWith("$s"))for(var n=1;t=t.nextSibling;){if(t.nodeType==8){if(t.data.startsWith(
"$s"))n++;else if(t.data.startsWith("/$s")&&!--n)return t}e&&e.push(t)}}function Rt(t){t&&(t.__c&&(t.__c.__g|=4),t.__k&&t.__k.some(Rt))}function Dt(t,e,n){for(var o=0;o<
n.length;)rt(n[o++],n[o++],n[o++]);S.__c&&S.__c(e,t),t.some(function(s){try{t=s.__h,s.__h=[],t.some(function(i){i.call(s)})}catch(i){S.__e(i,s.__v)}})}function Rn(t,e,n,o,s,i,a,c,l,p){
var f,d,_,u,m,h,g,k,b=n.props||Pe,M=e.props,x=e.type;if(x=="svg"?s="http://www.w3.org/2000/svg":x=="math"?s="http://www.w3.org/1998/Math/MathML":s||(s="http://w\
ww.w3.org/1999/xhtml"),i){for(f=0;f<i.length;f++)if((m=i[f])&&(x?m.localName==x:m.nodeType==3)){t=m,i[f]=null;break}}if(!t){if(k=p.ownerDocument||document,!x)return k.
createTextNode(M);t=k.createElementNS(s,x,M.is?M:p),c&&(S.__m&&S.__m(e,i),c=!1),i=null}if(x){if(p=x=="template"&&t.content||t,i=x=="textarea"&&M.defaultValue!=null?
null:i&&Tt.call(p.childNodes),!c&&i)for(b={},f=0;f<t.attributes.length;f++)b[(m=t.attributes[f]).name]=m.value;for(f in b)m=b[f],f=="dangerouslySetInnerHTML"?_=
m:f=="children"||f in M||f=="value"&&"defaultValue"in M||f=="checked"&&"defaultChecked"in M||ke(t,f,null,m,s);for(f in M)m=M[f],f=="children"?u=m:f=="dangerousl\
ySetInnerHTML"?d=m:f=="value"?h=m:f=="checked"?g=m:c&&typeof m!="function"||b[f]===m||ke(t,f,m,b[f],s);d?(c||_&&(d.__html==_.__html||d.__html==t.innerHTML)||(t.
innerHTML=d.__html),e.__k=[]):(_&&(t.textContent=""),(x=="foreignObject"||s=="http://www.w3.org/1998/Math/MathML"&&Tn.test(x))&&(s="http://www.w3.org/1999/xhtml"),
Lt(p,u,e,n,o,s,i,a,i?i[0]:n.__k&&oe(n,0),c,l),i&&i.some(te)),c&&x!="textarea"||(f="value",x=="progress"&&h==null?t.removeAttribute(f):h==null||h===t[f]&&(x!="pr\
ogress"||h)||ke(t,f,h,b[f],s),f="checked",g!=null&&g!=t[f]&&ke(t,f,g,b[f],s))}else b===M||c&&t.data==M||(t.data=M);return t}function rt(t,e,n,o){try{typeof t=="\
function"?e?e.__x=t(e)||1:o&&(o=o.__c||o.__e)&&(e=o.__x)&&(o.__x=null,typeof e=="function"?e():t(null)):t.current=e}catch(s){S.__e(s,n)}}function it(t,e,n){var o,
s,i,a;if(S.unmount&&S.unmount(t),!(o=t.ref)||o.current&&o.current!=t.__e||rt(o,null,e,t),o=t.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(c){
S.__e(c,e)}o.__P=o.__n=null}if(o=t.__k)for(a=0;a<o.length;a++)o[a]&&it(o[a],e,typeof t.type!="function"||n&&!t.props.__P);n||((o=t.__c)&&(o=o.__z)&&(s=Me(o,i=[]))&&
(o==t.__e&&i.some(te),te(s),te(o)),te(t.__e)),t.__e=t.__c=t.__=null}function Dn(t,e,n){return this.constructor(t,n)}function jt(t,e){var n,o,s,i;S.__&&S.__(t,e),
e.nodeType==9&&(e=e.documentElement),o=(n=t&&32&t.__u)?null:e.__k,e.__k=xe(w,{children:[t]}),s=[],i=[],st(e,e.__k,o||Pe,Pe,e.namespaceURI,o?null:e.firstChild?Tt.
call(e.childNodes):null,s,o?o.__e:e.firstChild,n,i),Dt(s,e.__k,i),e.__k.props.children=null}function Ut(t){function e(n){var o,s;return this.getChildContext||(o=new Set,(s={})[e.__c]=this,this.getChildContext=function(){return s},this.shouldComponentUpdate=
function(i){this.props.value!=i.value&&o.forEach(function(a){a.__g|=4,nt(a)})},this.sub=function(i){o.add(i);var a=i.componentWillUnmount;i.componentWillUnmount=
function(){o.delete(i),a&&a.call(i)}}),n.children}return e.__c="__cC"+Et++,e.__=t,e.Provider=(e.Consumer=function(n,o){return n.children(o)}).contextType=e,e}S={__e:function(t,e,n,o){for(var s,i,a;e=e.__;)if((s=e.__c)&&(e=s.__v)&&!(1&s.__g)){s.__g|=4;try{if((a=(i=s.constructor)&&i.getDerivedStateFromError)&&s.setState(
i.getDerivedStateFromError(t)),s.componentDidCatch&&(s.componentDidCatch(t,o||{}),a=1),a&&8&s.__g)return void(s.__g|=2)}catch(c){t=c}}throw Ce=0,t}},Pt=0,An=function(t){
return t!=null&&t.constructor===pe},Se.prototype.setState=function(t,e){var n=this.__s;n&&n!=this.state||(n=this.__s=ne({},this.state)),typeof t=="function"&&(t=
t(ne({},n),this.props)),t&&(ne(n,t),this.__v&&(e&&this.__k.push(e),nt(this)))},Se.prototype.forceUpdate=function(t){this.__v&&(this.__g|=4,t&&this.__h.push(t),nt(
this))},Se.prototype.render=w,Z=[],Ce=0,$t=function(t,e){return t.__v.__b-e.__v.__b},we=Symbol(),Ot=/(PointerCapture)$|Capture$/i,ot=0,tt={},Et=0;var Xt,L,Ft,at=Object.is,de=0,qt=[],Oe=[],E=S,Ht=E.__r,Bt=E.diffed,Wt=E.__c,zt=E.unmount;function ie(t){var e=Xt++;E.__h&&E.__h(L,e,de||t),de=0;var n=L.__H||(L.
__H={__:[],__h:[]});return n.__[e]||(n.__[e]={})}function C(t){return de=1,jn(Qt,t)}function jn(t,e,n){var o,s=ie(2);return s.t=t,s.__c||(s.__=[n?n(e):Qt(void 0,
e),function(i){var a=(s.__N||s.__)[0],c=s.t(a,i);at(a,c)||(s.__N=[c,s.__[1]],s.__c.setState({}))}],s.__c=L,L.__f||(L.__f=!0,L.shouldComponentUpdate=(o=L.shouldComponentUpdate,
function(i,a,c){var l=this.__H;if(!l)return!0;var p=!1,f=this.props!=i;if(l.__.some(function(_){_.__N&&(p=!0,at(_.__[0],_.__N[0])||(f=!0))}),o){var d=o.call(this,
i,a,c);return p?d||f:d}return!p||f}))),s.__}function W(t,e){var n=ie(3);!E.__s&&lt(n.__H,e)&&(n.__P=!0,n.__=t,n.u=e,L.__H.__h.push(n))}function T(t,e){var n=ie(
4);!E.__s&&lt(n.__H,e)&&(n.__P=!1,n.__=t,n.u=e,L.__h.push(n))}function $(t){return de=5,O(function(){return{current:t}},[])}function O(t,e){var n=ie(7);return lt(n.__H,e)&&(n.__=t(),n.__H=e),n.__}function Gt(t,e){return de=8,O(function(){return t},e)}function Yt(t){var e=L.context[t.
__c],n=ie(9);return n.c=t,e?(n.__==null&&(n.__=!0,e.sub(L)),e.props.value):t.__}function Jt(){for(var t=ie(11),e=L.__v;!t.__;){var n=e.__c||e,o=n.__m||!e.__&&(n.__m=["P0",0]);o&&(t.__=o[0]+"-"+o[1]++),e=e.__}return t.__}function Zt(t){for(var e,
n=[],o=function(){try{me(e)}catch(s){t?E.__e(s,{__:(e=e.__P)&&e.__v}):(e.__c=function(){throw s},n.push(e))}};e=Oe.shift();)o();Oe=n}function Un(){var t;do for(Zt(
1);t=qt.shift();){var e=t.__H;if(t.__P&&e)try{e.__h.some(me),e.__h.some(ct),e.__h=[]}catch(n){e.__h=[],E.__e(n,t.__v)}}while(Oe.length)}E.__k=Zt,E.__r=function(t){
Ht&&Ht(t);var e=t.__c,n=e.__H;n&&(L==e?e.__h=[]:(n.__h.some(me),n.__h.some(ct)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),L=e,Xt=0},
E.diffed=function(t){Bt&&Bt(t);var e=t.__c;e&&e.__H&&(e.__H.__h.length&&Vt(qt.push(e)),e.__H.__.some(function(n){n.u&&(n.__H=n.u)})),L=null},E.__c=function(t,e){
e.some(function(n){try{n.__h.some(me),n.__h=n.__h.filter(function(o){return!o.__||ct(o)})}catch(o){n.__h=[function(){throw o}]}}),Wt&&Wt(t,e)},E.unmount=function(t){
zt&&zt(t);var e,n,o=t.__c;o&&o.__H&&(o.__H.__.some(function(s){try{if(s.__P&&s.__c){if(n===void 0){for(n=t.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}s.__P=n,
Vt(Oe.push(s))}else me(s)}catch(i){e=i}}),o.__H=void 0,e&&E.__e(e,o.__v))};var Kt=typeof requestAnimationFrame=="function";function Fn(t){var e=function(){clearTimeout(
n),Kt&&cancelAnimationFrame(o),setTimeout(t)},n=setTimeout(e,35),o=Kt&&requestAnimationFrame(e)}function Vt(t){t!=1&&Ft==E.requestAnimationFrame||((Ft=E.requestAnimationFrame)||
Fn)(Un)}function me(t){var e=t.__c;typeof e=="function"&&(t.__c=void 0,e())}function ct(t){t.__c=t.__()}function lt(t,e){return!t||t.length!=e.length||e.some(function(n,o){
return!at(n,t[o])})}function Qt(t,e){return typeof e=="function"?e(t):e}var Hn=150,_e={t:null,view:"overview",object:"",tab:"history",namespace:"",search:""},ut=Ut(),v=()=>Yt(ut);function Bn(t){if(!t.failure)return _e;let e=t.findings[0],
n=t.objects[e?.object]?.key??"",o=matchMedia("(width < 900px)").matches;return{..._e,t:t.failure.t,...o?{view:"cause"}:{object:n,tab:e?.tab??_e.tab}}}function en(t){
let e=new URLSearchParams(location.hash.slice(1));if(!e.size)return Bn(t);let n=Object.fromEntries(Object.entries(_e).map(([s,i])=>[s,e.get(s)??i])),o=parseFloat(
n.t);return{...n,t:Number.isFinite(o)?o:null}}function he(t){let e=Object.entries(t).filter(([n,o])=>n==="view"||o!==_e[n]);return`#${new URLSearchParams(e).toString().
replaceAll("%2F","/")}`}function tn(t){let[e,n]=C(()=>en(t)),o=$(e),s=$();W(()=>{let a=()=>{clearTimeout(s.current),n(o.current=en(t))};return addEventListener(
"popstate",a),()=>removeEventListener("popstate",a)},[t]);let i=Gt(a=>{let[c,l]=[o.current,{...o.current,...a}];n(o.current=l),clearTimeout(s.current),l.object!==
c.object||l.view!==c.view?(history.replaceState(null,"",he(c)),history.pushState(null,"",he(l))):s.current=setTimeout(()=>history.replaceState(null,"",he(l)),Hn)},
[]);return[e,i]}async function Ee(t,e){let n=atob(t),o=new Uint8Array(n.length);for(let i=0;i<n.length;i++)o[i]=n.charCodeAt(i);let s=new Blob([o]).stream().pipeThrough(new DecompressionStream(
"gzip"));return JSON.parse(await new Response(s).text(),e)}function nn(t,e,n){return Number.isInteger(e)&&!Number.isSafeInteger(e)&&/^-?\d+$/.test(n?.source)?BigInt(
n.source):e}var Ae=class{about={};end=0;edition=0;objects=[];byKey=new Map;sorted=[];changes=[];events=[];logs=[];refusals=[];warnings=[];restarts=[];usage=[];waits=[];spans={
steps:[],faults:[],processes:[],gaps:[]};findings=[];failure=null;#e=[];#n=[];#t=[];#o=[];#s=0;add(e){for(let{key:n,kind:o,namespace:s,name:i,custom:a,routine:c,
system:l}of e.objects){let p=`${s} ${i}`.replace(/\d+/g,_=>_.padStart(8,"0")),d={id:this.objects.length,key:n,kind:o,namespace:s,name:i,custom:a,routine:c,system:l,
order:p,changes:[],events:[],logs:[]};this.objects.push(d),this.#o.push(void 0),this.byKey.set(d.key,d)}e.objects.length&&(this.sorted=this.objects.toSorted((n,o)=>n.
order<o.order?-1:1)),ge(this.#e,e.looks),ge(this.#n,e.texts),ge(this.#t,e.packs);for(let n of e.changes)this.#r(n);for(let n of["events","logs","refusals","warn\
ings","restarts"])for(let o of e[n])o.object=this.objects[o.object],o.object?.[n]?.push(o),this[n].push(o);ge(this.usage,e.usage),ge(this.waits,e.waits);for(let[
n,o]of Object.entries(e.spans))for(let s of o)this.spans[n][s.id]=s;this.about=e.about,this.end=e.end,this.findings=e.findings,this.failure=e.failure,this.edition++}#r([
e,n,o,s,i,a,c,l,p]){let f=this.objects[n],d=this.#n,_={t:e,object:f,op:o,revision:s,writer:d[i],user:d[a],summary:d[c],look:this.#e[l],lookBefore:f.changes.at(-1)?.
look,pack:p};f.changes.push(_),this.changes.push(_)}looksAt(e){let n=D(this.changes,e);for(;this.#s!==n;){let o=this.#s<n,s=this.changes[o?this.#s++:--this.#s];
this.#o[s.object.id]=o?s.look:s.lookBefore}return this.#o.slice()}async versions(e){let n=[];for(let o of new Set(e.changes.map(s=>s.pack))){typeof this.#t[o]==
"string"&&(this.#t[o]=Ee(this.#t[o],nn));for(let s of(await this.#t[o])[e.id])n.push(s.reduce((i,[a,...c])=>ft(i,a,c),n.at(-1)??null))}return n}};function ft(t,[
e,...n],o){if(e===void 0)return o[0];if(Array.isArray(t))return t.with(e,ft(t[e],n,o));let s={...t,[e]:ft(t[e],n,o)};return!n.length&&!o.length&&delete s[e],s}function ge(t,e){
for(let n of e)t.push(n)}function D(t,e){let[n,o]=[0,t.length];for(;n<o;){let s=n+o>>1;t[s].t<=e?n=s+1:o=s}return n}function se(t,e){return t[D(t,e)-1]}function q(t,e){
return t.t<=e&&(t.until===null||e<t.until)}function j(t,e=2){let n=Number(t.toFixed(e));if(n<60)return`${n.toFixed(e)} s`;let o=(n%60).toFixed(e).padStart(e?e+3:2,"0"),s=Math.floor(n/60);return s<60?`${s}\
:${o}`:`${Math.floor(s/60)}:${String(s%60).padStart(2,"0")}:${o}`}function on(t){return t<1?`${Math.round(t*1e3)} ms`:j(t,1)}var Wn=new Intl.NumberFormat("en"),
z=t=>Wn.format(t);function G(t,e){return`${z(t)} ${e}${t===1?"":"s"}`}function sn(t){return t<2**30?`${Math.round(t/2**20)} MiB`:`${(t/2**30).toFixed(1)} GiB`}function K(t){
return[t.count,t.word].filter(Boolean).join(" ")}var zn=Symbol.for("pv"),Kn=0;function r(t,e,n,o,s,i){e||(e={});var a,c,l=e;if("ref"in l&&typeof t!="function")for(c in l={},e)c=="ref"?a=e[c]:l[c]=e[c];var p={type:t,props:l,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:zn,__v:--Kn,__i:-1,__u:0};return(s||i)&&(p.__source=s,p.__self=i),S.vnode&&S.vnode(p),p}var Te="M8 2.25a5.75 5.75 0 1 0 0 11.5a5.75 5.75 0 1 0 0-11.5",Vn={ok:[`${Te}M5.5 8.2l1.8 1.8l3.2-3.8`],busy:[Te,"M8 4.5a3.5 3.5 0 0 1 0 7z"],bad:["","M8 1l7.6 \
13.5H.4zM7.2 5.6v4.6h1.6V5.6zM7.2 11.3v1.6h1.6v-1.6z"],idle:[`${Te}M5.5 8h5`],none:["","M8 6a2 2 0 1 0 0 4a2 2 0 1 0 0-4"],fault:["","M9.5 1L3 9h4l-1 6l7-8.5H8.\
7z"],restart:["M13 8a5 5 0 1 1-1.6-3.7M12 1.8v3h-3"],play:["","M4.5 2.5l9 5.5l-9 5.5z"],pause:["","M4 3h3v10H4zM9 3h3v10H9z"],previous:["M4 3.5v9","M12.5 3.5L6 \
8l6.5 4.5z"],next:["M12 3.5v9","M3.5 3.5L10 8l-6.5 4.5z"],plus:["M3.5 8h9M8 3.5v9"],minus:["M3.5 8h9"],fit:["M2 4v8M14 4v8M4.5 8h7M6.5 6l-2 2l2 2M9.5 6l2 2l-2 2"],
close:["M4 4l8 8M12 4l-8 8"],check:["M3 8.5l3.5 3.5L13 4.5"],link:["M6.5 9.5l3-3M7 4.5l1-1a3.1 3.1 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.1 3.1 0 0 1 3.5 8l1-1"],theme:[
Te,"M8 2.25a5.75 5.75 0 0 0 0 11.5z"],keyboard:["M1.5 4h13v8h-13zM5 9.7h6M4 6.7h1M7.5 6.7h1M11 6.7h1"],arrow:["M2.5 8h10M9.5 5l3 3l-3 3"]};function P({name:t,label:e}){
let[n,o]=Vn[t];return r("svg",{class:`icon ${t}`,viewBox:"0 0 16 16",role:e&&"img","aria-label":e,"aria-hidden":!e,children:[n&&r("path",{d:n}),o&&r("path",{d:o,
class:"filled"})]})}function A({icon:t,label:e,...n}){return r("button",{class:"icon-button","aria-label":e,title:e,...n,children:r(P,{name:t})})}var pt=5;function I({object:t,tab:e,isBare:n}){let{go:o,chosen:s}=v();return r("button",{class:"link","aria-current":t===s,title:t.key,onClick:()=>o({object:t.key,
...e&&{tab:e}}),children:[!n&&r("span",{class:"kind",children:[t.kind," "]}),t.name]})}function Y({t,object:e}){let{go:n}=v();return r("button",{class:"link tim\
e",onClick:()=>n({t,...e&&{object:e.key}}),children:j(t)})}function V({look:t}){return K(t)?r("span",{class:`status ${t.tone}`,children:[r(P,{name:t.tone}),K(t)]}):
null}function Ne({object:t,prefix:e="",instead:n}){let{moment:o,go:s,chosen:i}=v(),a={...o.look(t)??{tone:"bad",word:"missing"},...n},c=[`${t.kind} ${t.name}`,K(
a),a.restarts&&G(a.restarts,"restart")].filter(Boolean).join(", "),p=t.name.startsWith(e)&&t.name.length>=e.length+pt?t.name.slice(e.length):t.name;return r("bu\
tton",{class:`chip ${a.tone}`,"aria-current":t===i,"aria-label":c,title:c,onClick:()=>s({object:t.key}),children:[r(P,{name:a.tone}),r("span",{class:"name",children:[
r("span",{class:"clip",children:p.slice(0,-pt)}),p.slice(-pt)]}),a.tone!=="ok"&&r("span",{class:"word",children:[" ",a.word," "]}),a.restarts>0&&r("span",{class:"\
word",children:[r(P,{name:"restart"})," ",a.restarts]})]})}function Le(t){let[e,n]=C(()=>matchMedia(t).matches);return T(()=>{let o=matchMedia(t);return o.onchange=()=>n(o.matches),()=>o.onchange=null},[t]),e}function Ie(){
let t=$(),[e,n]=C(0);return T(()=>{let o=()=>t.current&&n(t.current.clientWidth),s=new ResizeObserver(()=>requestAnimationFrame(o));return s.observe(t.current),
o(),()=>s.disconnect()},[]),[t,e]}function Re(t){let e=t?.closest(".scroll");if(!e)return;let n=t.offsetTop+t.offsetHeight;(t.offsetTop<e.scrollTop||n>e.scrollTop+
e.clientHeight)&&(e.scrollTop=n-e.clientHeight*.8)}var De=40;function ae({entries:t,name:e,empty:n,class:o,children:s}){let{t:i}=v(),a=D(t,i),[,c]=C(),l=$({from:0,to:0}).current;(a<=l.from||a>=l.to)&&Object.assign(
l,{from:a-De,to:a+De});let[p,f]=[Math.max(l.from,0),Math.min(l.to,t.length)],d=u=>c({...Object.assign(l,u)}),_=$();return T(()=>Re(_.current?.querySelector(".en\
try[aria-current=true]")),[t[a-1]?.t]),t.length?r("div",{ref:_,class:`scroll journal ${o}`,role:"group","aria-label":e,children:[p>0&&r("button",{class:"link mo\
re",onClick:()=>d({from:p-8*De}),children:[z(p)," earlier"]}),r("ol",{children:t.slice(p,f).map((u,m)=>r("li",{class:p+m<a?"entry":"entry later","aria-current":p+
m===a-1,children:[r(Y,{t:u.t}),s(u,m?t[p+m-1]:void 0)]},p+m))}),f<t.length&&r("button",{class:"link more",onClick:()=>d({to:f+8*De}),children:[z(t.length-f)," l\
ater"]})]}):r("p",{class:"empty padded",children:n})}function je({text:t}){let e=t.split(`
`).filter(s=>s&&s!=="log:"),n=e.filter(s=>s.startsWith("| ")).map(s=>s.slice(2)),o=e.filter(s=>!s.startsWith("| "));return r(w,{children:[o.length>0&&r("p",{children:o.
join(`
`)}),n.length>0&&r("pre",{class:"evidence",children:n.join(`
`)})]})}var Xn=["bad","busy"];function N({title:t,aside:e,children:n,class:o}){return r("section",{class:o,children:[r("div",{class:"heading",children:[r("h2",{children:t}),
e&&r("span",{children:e})]}),n]})}function R({items:t,limit:e,toneOf:n,children:o}){let[s,i]=C(e);return t.length<=s?t.map(o):r(w,{children:[(n?mt(t,n):t).slice(
0,s).map(o),r("button",{class:"link more",onClick:()=>i(s*4),children:[z(t.length-s)," more"]})]})}function mt(t,e){let n=[[],[],[]];for(let o of t)n.at(Xn.indexOf(
e(o))).push(o);return n[0].concat(n[1],n[2])}function dt(){let{story:t}=v(),{failure:e,findings:n}=t,o=e&&n.length>0&&!n[0].leftover,s=o?n.slice(1):n;return r(w,{children:[r("div",{class:"scroll cause",tabIndex:0,
role:"group","aria-label":"Findings",children:[e&&r(N,{title:"Likely cause",children:o?r(rn,{finding:n[0],isFirst:!0}):r("p",{class:"empty",children:"No likely \
cause was found. The Changes and Logs tabs show what led up to the failure."})}),e&&r(qn,{failure:e}),s.length>0&&r(N,{title:e?"Other findings":"Findings",children:s.
map(i=>r(rn,{finding:i}))}),r(Gn,{})]}),t.spans.steps.length?r(Yn,{}):r(Jn,{})]})}function rn({finding:t,isFirst:e}){let{story:n}=v(),o=n.objects[t.object];return r(
"article",{class:e?"finding first":"finding",children:[r("h3",{children:t.title}),o&&r(I,{object:o,tab:t.tab}),r(je,{text:t.text}),t.evidence.length>0&&r("ul",{
class:"evidence",children:t.evidence.slice(e?0:-1).map(s=>r("li",{children:[r(Y,{t:s.t,object:n.objects[s.object]}),r("span",{children:s.text})]}))})]})}function qn({
failure:t}){let[e,...n]=t.message.split(`

`),o=t.details||n.join(`

`);return r(N,{title:"The test failed",aside:r(Y,{t:t.t}),children:r("div",{class:"failure",children:[r("pre",{tabIndex:0,children:e}),o?r("details",{children:[
r("summary",{children:t.place||"Details"}),r("pre",{tabIndex:0,children:o})]}):r("p",{class:"faint",children:t.place})]})})}function _t(){let{story:t,moment:e,t:n}=v(),
o=se(t.waits,n)??{t:0,items:[],more:0},s=({object:i,culprit:a})=>{let[c,l]=[i,a].map(p=>e.look(t.objects[p]));return!c||t.objects[a].kind==="Pod"&&(!l||l.tone===
"ok")};return{...o,items:o.items.filter(i=>!s(i))}}function ht({culprit:t,subject:e,cause:n},o){return t===o.id?n[0].toUpperCase()+n.slice(1):`${e}: ${n}`}function Gn(){
let{story:t,passes:e}=v(),n=_t(),o=n.items.filter(s=>e(t.objects[s.object],s.cause));return r(N,{title:"Not ready",aside:o.length>0&&`as of ${j(n.t)}`,children:[
!o.length&&r("p",{class:"empty",children:"Everything is ready at this time."}),r(R,{items:o,limit:6,children:s=>r("article",{class:"finding",children:[r(I,{object:t.
objects[s.object]}),r("p",{class:"said",children:ht(s,t.objects[s.object])}),r("p",{class:"reason",children:s.evidence})]},s.object)}),n.more>0&&r("p",{class:"e\
mpty",children:["And ",n.more," more. The Objects tab lists them first."]})]})}function Yn(){let{story:t,t:e,go:n}=v(),o=t.spans.steps.filter(l=>l.depth>0),s=o.
length&&o.length===t.spans.steps.length-1?1:0,i=s?o:t.spans.steps,a=se(i,e),c=$();return T(()=>Re(c.current),[a]),r(N,{title:"Test steps",class:"steps",children:r(
"ol",{class:"scroll",children:i.map(l=>r("li",{class:l.t>e?"later":"",style:{"--depth":l.depth-s},children:r("button",{ref:l===a?c:null,"aria-current":l===a,title:l.
text,onClick:()=>n({t:l.until??l.t}),children:[r(P,{name:l.tone,label:{ok:"passed",bad:"failed",busy:"unfinished"}[l.tone]}),r("span",{class:"clip",children:l.text}),
r("span",{class:"faint",children:l.until!==null&&on(l.until-l.t)})]})},l.id))})})}function Jn(){let{story:t}=v(),e=O(()=>{let n=new Set(t.spans.processes.map(c=>c.
name)),o=({user:c,writer:l,object:p})=>c&&!c.startsWith("system:")&&!n.has(l)&&!p.routine,s=t.changes.filter(o).map(c=>({...c,text:c.summary||c.op})),i=t.spans.
faults.map(c=>({...c,icon:"fault"})),a=t.restarts.map(c=>({...c,icon:"restart"}));return[...s,...i,...a].sort((c,l)=>c.t-l.t)},[t.edition]);return r(N,{title:"H\
ighlights",class:"steps highlights",children:r(ae,{entries:e,name:"Highlights",empty:"No user changes, faults or restarts so far.",class:"",children:({icon:n,object:o,
text:s})=>r("span",{class:"what",children:[n&&r(P,{name:n}),o&&r(I,{object:o})," ",r("span",{class:o&&"faint",children:s})]})})})}function Ue({title:t,onClose:e,children:n}){let o=$();return T(()=>o.current.showModal(),[]),r("dialog",{ref:o,"aria-label":t,onClose:e,children:[r("div",{class:"\
title",children:[r("h2",{children:t}),r(A,{icon:"close",label:"Close",onClick:()=>o.current.close()})]}),n]})}function Fe({about:t,object:e}){let{server:n}=v(),[o,s]=C(null),i=n.actions.filter(c=>c.about.includes(t)),a=[...new Set(i.map(c=>c.button))];return r(w,{children:[
a.map(c=>r("button",{class:"button",disabled:!!n.trouble,onClick:()=>s(c),children:[c,"\u2026"]})),o&&r(Ue,{title:e?`${o}: ${e.kind} ${e.name}`:o,onClose:()=>s(
null),children:r(Zn,{actions:i.filter(c=>c.button===o),object:e})})]})}function Zn({actions:t,object:e}){let[n,o]=C(0);return r(w,{children:[t.length>1&&r("labe\
l",{class:"field",children:["Action",r("select",{value:n,onChange:s=>o(Number(s.target.value)),children:t.map((s,i)=>r("option",{value:i,children:s.title}))})]}),
r(Qn,{action:t[n],object:e},n)]})}function Qn({action:t,object:e}){let{story:n,server:o,moment:s,go:i}=v(),a=n.spans.processes.filter(h=>q(h,n.end)).map(h=>h.name),
c=[...new Set(a)].sort(),l=e?{kind:e.kind.toLowerCase(),namespace:e.namespace,name:e.name,component:e.name}:{component:c[0]??""},[p,f]=C({...Object.fromEntries(
t.fields.map(h=>[h.name,h.preset])),...l,replicas:String((e&&s.look(e)?.replicas)??1)}),[d,_]=C({});W(()=>{let h=!0,g=k=>h&&_({...k,values:p});return o.act(t.name,
p,!1).then(g,k=>g({output:k.message,failed:!0})),()=>h=!1},[p]);let u=d.command&&d.values===p&&!d.isRunning;return r("form",{onSubmit:async h=>{if(h.preventDefault(),
!u)return;_({command:d.command,isRunning:!0}),i({t:null});let g=await o.act(t.name,p,!0).catch(k=>({output:k.message,failed:!0}));_({command:d.command,...g,values:p})},
children:[t.fields.map(({name:h,label:g})=>{let k=b=>f({...p,[h]:b.target.value});return h==="component"&&e?null:r("label",{class:"field",children:[g,h==="compo\
nent"?r("select",{value:p[h],onChange:k,children:c.map(b=>r("option",{children:b},b))}):r("input",{value:p[h],onInput:k,autofocus:!0})]})}),d.command&&r("pre",{
class:"command",children:d.command}),r("pre",{role:"status",class:d.failed?"output bad":"output",children:d.isRunning?"Running\u2026":d.output}),r("button",{class:"\
button primary","aria-disabled":!u,children:"Run"})]})}function ce(t){let e=$();e.current=t,T(()=>{let n=o=>{let s=e.current[o.key];!s||o.defaultPrevented||o.ctrlKey||o.metaKey||o.altKey||o.target.closest(o.key===" "?
"input, select, dialog, button, summary":"input, select, dialog")||(o.preventDefault(),s(o))};return addEventListener("keydown",n),()=>removeEventListener("keyd\
own",n)},[])}var eo=[["Space","Play or pause"],["\u2190 \u2192","Move back or forward in time"],[", .","Previous or next change (of the selected object, if any)"],["Home End",
"Go to the start or end (when the timeline has focus)"],["F","Go to the failure"],["+ \u2212 0","Zoom in, zoom out, or show the whole run"],["/","Search"],["Esc",
"Close the object details"]];function an(){let{story:t,server:e,place:n,go:o}=v(),[s,i]=C(!1),a=$();ce({"/":()=>a.current.select(),"?":()=>i(!0)});let c=O(()=>[
...new Set(t.sorted.map(l=>l.namespace))].filter(Boolean),[t.sorted]);return r("header",{children:[r("span",{class:"brand",children:"Argosy"}),r("h1",{title:t.about.
title,children:t.about.title.replace(/^\S+?\.py::/,"")}),r(to,{}),r("div",{class:"tools",children:[t.about.live&&r(Fe,{about:"cluster"}),r("select",{"aria-label":"\
Namespace",value:n.namespace,onChange:l=>o({namespace:l.target.value}),children:[r("option",{value:"",children:"All namespaces"}),c.map(l=>r("option",{children:l},
l))]}),r("input",{ref:a,type:"search","aria-label":"Search",placeholder:"Search",value:n.search,onInput:l=>o({search:l.target.value})}),r(no,{}),r(A,{icon:"them\
e",label:"Switch between light and dark",onClick:oo}),r(A,{icon:"keyboard",label:"Keyboard shortcuts",onClick:()=>i(!0)})]}),e?.trouble&&r("p",{class:"trouble",
role:"alert",children:e.trouble}),s&&r(Ue,{title:"Keyboard shortcuts",onClose:()=>i(!1),children:r("dl",{class:"keys",children:eo.map(([l,p])=>r(w,{children:[r(
"dt",{children:l.split(" ").map(f=>r("kbd",{children:f}))}),r("dd",{children:p})]}))})})]})}function to(){let{story:t,server:e}=v(),n=t.spans.steps.filter(i=>i.
depth===0),[o,s]=["none","Recording"];return t.about.live?[o,s]=e.trouble?["bad","Disconnected"]:["ok","Live"]:t.failure?[o,s]=["bad","Failed"]:n.length&&n.every(
i=>i.tone==="ok")&&([o,s]=["ok","Passed"]),r("span",{class:`badge ${o}`,children:[o!=="none"&&r(P,{name:o}),s]})}function no(){let{place:t,t:e}=v(),[n,o]=C(""),
s=he({...t,t:e}),i=async()=>{history.replaceState(null,"",s),await navigator.clipboard?.writeText(location.href).then(()=>o(s),()=>{})},a=n===s;return r(A,{icon:a?
"check":"link",label:a?"Copied":"Copy a link to this moment",onClick:i})}function oo(){let{dataset:t}=document.documentElement,e=t.theme?t.theme==="dark":matchMedia(
"(prefers-color-scheme: dark)").matches;t.theme=e?"light":"dark",dispatchEvent(new Event("themechange"))}function gt(t,e,n){let{story:o,passes:s}=v();return O(()=>e().filter(i=>t?i.object===t:s(i.object,n(i))),[t,s,o.edition])}function He({object:t}){let{story:e}=v(),
o=gt(t,()=>[...t?.changes??e.changes.filter(i=>i.op!=="found"&&!i.object.routine),...e.refusals,...e.warnings].sort((i,a)=>i.t-a.t),s=>`${s.writer} ${s.summary??
s.message}`);return r(ae,{entries:o,name:"Changes",empty:"No changes.",class:"changes",children:s=>r(w,{children:[r("span",{class:"who clip",title:s.user,children:s.
writer||(s.op==="found"?"before the recording":"unknown writer")}),!t&&r("span",{class:"about clip",children:s.object&&r(I,{object:s.object})}),s.op?r("span",{class:"\
what",children:[s.op!=="changed"&&r("b",{children:[s.op==="found"?"already existed":s.op," "]}),s.summary]}):r("span",{class:"what",children:[r("b",{class:s.usual?
"faint":"bad",children:[!s.usual&&r(P,{name:"bad"}),s.code?`rejected with ${s.code}`:"warning",": ",s.what]}),r("span",{class:"faint reason",title:s.message,children:s.
message})]})]})})}function Be({object:t}){let{story:e}=v(),n=gt(t,()=>(t??e).events,o=>`${o.reason} ${o.text}`);return r(ae,{entries:n,name:"Events",empty:"No e\
vents.",class:"events",children:o=>r(w,{children:[r("span",{class:o.warning?"who clip bad":"who clip",title:`${o.reason}, from ${o.source}`,children:[o.warning&&
r(P,{name:"bad",label:"Warning"}),o.reason]}),!t&&r("span",{class:"about clip",children:o.object&&r(I,{object:o.object,tab:"events"})}),r("span",{class:"what",children:[
o.text,o.count>1&&r("span",{class:"faint",children:[" \xD7",o.count]})]})]})})}function We({object:t}){let{story:e}=v(),n=gt(t,()=>(t??e).logs,o=>`${o.source} ${o.
text}`);return r(ae,{entries:n,name:"Logs",empty:"No log lines were recorded.",class:"logs",children:(o,s)=>r(w,{children:[s?.source===o.source&&s.object===o.object?
r("span",{class:"who same"}):r("span",{class:"who clip",title:o.source,children:!t&&o.object?r(I,{object:o.object,tab:"logs",isBare:!0}):o.source}),r("span",{class:"\
what",children:o.text})]})})}var so=["custom","Deployment","StatefulSet","DaemonSet","CronJob","Job","ReplicaSet","ReplicationController"],ro=["EndpointSlice","Endpoints","ControllerRevisio\
n"],cn=6;function ln(){let{moment:t,passes:e}=v(),n=a=>!t.owner(a),o=(a,c=0)=>e(a)||c<cn&&t.owned(a).some(l=>o(l,c+1)),s=so.flatMap(a=>t.all(a)).filter(a=>n(a)&&
o(a)),i=t.all("Pod").filter(a=>n(a)&&e(a));return r(N,{title:"Workloads",children:[!s.length&&!i.length&&r("p",{class:"empty",children:"No workloads at this tim\
e."}),r(R,{items:s,limit:8,toneOf:a=>t.look(a).tone,children:a=>r("div",{class:"card",children:r(un,{object:a,depth:0})},a.id)}),i.length>0&&r("div",{class:"car\
d",children:[r("div",{class:"row kind",children:"Pods without an owner"}),r(re,{pods:i})]})]})}function un({object:t,depth:e}){let{moment:n}=v(),o=e<cn?n.owned(
t):[],s=o.filter(a=>a.kind==="Pod"),i=o.filter(a=>a.kind!=="Pod"&&!ro.includes(a.kind));return r(w,{children:[r(ve,{object:t,showsNamespace:e===0}),o.length>0&&
r("div",{class:"owned",children:[r(R,{items:i,limit:8,toneOf:a=>n.look(a).tone,children:a=>r(un,{object:a,depth:e+1},a.id)}),r(re,{pods:s,prefix:`${t.name}-`})]})]})}
function ve({object:t,showsNamespace:e,isBare:n}){let o=v().moment.look(t);return r("div",{class:"row",children:[r(I,{object:t,isBare:n}),r("span",{class:"faint\
 clip note",title:o.note,children:[e&&t.namespace,o.note].filter(Boolean).join(" \xB7 ")}),r(V,{look:o})]})}function re({pods:t,prefix:e,limit:n=8}){let{moment:o}=v();
if(!t.length)return null;let s=(i,a)=>t.length>n?a:i.id;return r("div",{class:"chips",children:r(R,{items:t,limit:n,toneOf:i=>o.look(i).tone,children:(i,a)=>r(Ne,
{object:i,prefix:e},s(i,a))})})}var fn={tone:"busy",word:"not ready"};function pn(){let{moment:t,passes:e,place:n}=v(),o=i=>!i.system||n.namespace||n.search,s=[...t.all("Ingress"),...t.all("Se\
rvice")].filter(i=>e(i)&&o(i));return s.length?r(N,{title:"Services",children:r(R,{items:s,limit:6,children:i=>r("div",{class:"card",children:[r(ve,{object:i,showsNamespace:!0}),
r(vt,{object:i})]},i.id)})}):null}function vt({object:t}){let{moment:e}=v(),n=e.targets(t),{selector:o,external:s}=e.look(t);if(s)return null;let i=o?`No endpoi\
nts for ${o}`:"No endpoints";return r("div",{class:"chips targets",children:[r(P,{name:"arrow",label:"routes to"}),!n.length&&r(V,{look:{tone:"busy",word:i}}),r(
R,{items:n,limit:8,toneOf:({ready:a})=>a?"ok":"busy",children:({object:a,address:c,ready:l})=>a?r(Ne,{object:a,instead:l?null:fn},a.id):r("span",{class:l?"chip":
"chip busy",children:[c," ",!l&&r("span",{class:"word",children:t.kind==="Ingress"?"missing":fn.word})]},c)})]})}function ze({name:t,tabs:e,chosen:n,onChoose:o}){let s=Jt(),i=e.find(c=>c.id===n)??e.find(c=>c.id!=="cause");return r(w,{children:[r("div",{role:"tablist","aria\
-label":t,onKeyDown:c=>{let l={ArrowLeft:-1,ArrowRight:1}[c.key];if(!l)return;c.preventDefault();let p=(e.indexOf(i)+l+e.length)%e.length;o(e[p].id),c.currentTarget.
children[p].focus()},children:e.map(c=>r("button",{id:`${s}-${c.id}`,role:"tab","aria-selected":c===i,"aria-controls":s,tabIndex:c===i?0:-1,onClick:()=>o(c.id),
children:[c.name,c.count>0&&r("span",{class:"faint",children:[" ",c.count]})]},c.id))}),r("div",{id:s,role:"tabpanel","aria-labelledby":`${s}-${i.id}`,children:i.
body},i.id)]})}var io=/^[A-Za-z_/][\w./@-]*(?:[ :=][\w./@=-]+)*$/,ao=/^(?:true|false|null|yes|no|on|off|y|n)$/i,co=/^\S.*\n(?:.*\n)*.+\n?$/,lo=["name","type"],uo=["apiVersion",
"kind","metadata"],bt=t=>typeof t=="object"&&t!==null&&!Array.isArray(t),be=t=>typeof t=="object"&&t!==null&&Object.keys(t).length>0,mn=(t,e)=>t&&Object.hasOwn(
t,e)?t[e]:void 0;function yt(t,e,n){return dn(t,e,"",n).map(s=>({key:"",value:"",...s}))}function Ke(t){return typeof t=="string"?io.test(t)&&!ao.test(t)?t:JSON.
stringify(t):t===null||typeof t!="object"?String(t):Array.isArray(t)?"[]":"{}"}function fo(t,e){return t===void 0?"+":e===void 0?"-":" "}function dn(t,e,n,o,s){
let i=new Set([...Object.keys(e??{}),...Object.keys(t??{})]),a=(n?[s]:uo).filter(c=>i.has(c));return[...new Set([...a,...i])].flatMap(c=>{let l=Ve(`${Ke(c)}:`,mn(
t,c),mn(e,c),n,o);return o&&c!==s&&l.every(p=>p.mark===" ")?[]:l})}function po(t=[],e=[],n,o){let s=l=>p=>new Set(p.map(f=>f?.[l]).filter(Boolean)).size===p.length,
i=lo.find(l=>[t,e].every(s(l))),[a,c]=[t,e].map(l=>new Map(l.map((p,f)=>[i?p[i]:f,p])));return[...new Set([...c.keys(),...a.keys()])].flatMap(l=>{let p=Ve("-",a.
get(l),c.get(l),n,o,i);return o&&p.every(f=>f.mark===" ")?[]:p})}function Ve(t,e,n,o,s,i){let a=fo(e,n),c=n===void 0?e:n,l=be(e)?be(n)&&bt(e)===bt(n):!be(n);if(a===
" "&&(!l||!be(c)&&Ke(e)!==Ke(n)))return[...Ve(t,e,void 0,o),...Ve(t,void 0,n,o)];if(typeof c=="string"&&co.test(c)){let f=c.replace(/\n$/,"").split(`
`);return[{mark:a,indent:o,key:t,value:c.endsWith(`
`)?"|":"|-"},...f.map(_=>({mark:a,indent:`${o}  `,value:_}))]}if(!be(c))return[{mark:a,indent:o,key:t,value:Ke(c)}];if(!bt(c))return[{mark:a,indent:o,key:t},...po(
e,n,t==="-"?`${o}  `:o,s)];let p=dn(e,n,`${o}  `,s,i);return t!=="-"||!p.length?[{mark:a,indent:o,key:t},...p]:p.with(0,{...p[0],indent:`${o}- `})}var mo={found:"Already existed",created:"Created",changed:"Changed",deleted:"Deleted"},_o={"+":"ins","-":"del"," ":"span"};function kt({object:t,isBrief:e}){let{
story:n,t:o,go:s}=v(),[i,a]=C({});W(()=>{let _=!0;return n.versions(t).then(u=>_&&a({object:t,versions:u})),()=>_=!1},[t,t.changes.length]);let c=D(t.changes,o)-
1,[l,p,f]=[-1,0,1].map(_=>t.changes[c+_]),d=O(()=>{if(i.object!==t||!p)return[];let _=Math.min(c,i.versions.length-1),[u,m]=[_-1,_].map(h=>ho(i.versions[h],e));
return u?yt(u,m,e):yt(m,m,!1)},[i,t,c,e]);return p?r("div",{class:e?"version brief":"version",children:[r("div",{class:"byline",children:[r("p",{children:[mo[p.
op]," at ",r(Y,{t:p.t}),p.writer&&r(w,{children:[" by ",r("b",{children:p.writer})]}),r("span",{class:"faint",children:[p.user&&!p.user.endsWith(p.writer)&&` as\
 ${p.user}`," \xB7 revision ",p.revision]})]}),r(A,{icon:"previous",label:"Previous version",disabled:!l,onClick:()=>s({t:l.t})}),r(A,{icon:"next",label:"Next v\
ersion",disabled:!f,onClick:()=>s({t:f.t})})]}),r("div",{class:"scroll yaml",tabIndex:0,role:"group","aria-label":e?"Diff":"YAML",children:r(R,{items:d,limit:500,
children:({mark:_,indent:u,key:m,value:h})=>{let g=_o[_];return r(g,{class:"code",style:{"--indent":u.length},children:[u,r("span",{class:"key",children:m}),m&&
h?` ${h}`:h]})}})})]}):null}function ho(t,e){if(!t||!e)return t??void 0;let{resourceVersion:n,generation:o,annotations:s,...i}=t.metadata,{"kubectl.kubernetes.i\
o/last-applied-configuration":a,...c}=s??{};return{...t,metadata:Object.keys(c).length?{...i,annotations:c}:i}}function _n({object:t}){let{story:e,moment:n,place:o,go:s}=v(),i=n.look(t),a=go(t),c=()=>s({object:""});ce({Escape:c});let l=r(w,{children:[r(kt,{object:t,isBrief:!0}),
r("h3",{class:"divider",children:"All changes"}),r(He,{object:t},t.id)]}),p=[{id:"history",name:"History",count:t.changes.length,body:l},{id:"yaml",name:"YAML",
body:r(kt,{object:t})},{id:"events",name:"Events",count:t.events.length,body:r(Be,{object:t},t.id)}];return t.kind==="Pod"&&p.push({id:"logs",name:"Logs",count:t.
logs.length,body:r(We,{object:t},t.id)}),r("aside",{ref:a,class:"inspector","aria-label":"Object",tabIndex:-1,children:[r("div",{class:"title",children:[r("h2",
{"aria-live":"polite",children:[r("span",{class:"kind",children:t.kind})," ",t.name]}),r(A,{icon:"close",label:"Close the object details",onClick:c})]}),r("div",
{class:"facts",children:[i?r(vo,{object:t,look:i}):r(bo,{object:t}),i&&e.about.live&&r("div",{class:"chips",children:r(Fe,{about:t.kind,object:t},t.id)})]}),r(ze,
{name:"Object details",tabs:p,chosen:o.tab,onChoose:f=>s({tab:f})})]})}function go(t){let e=$(),n=$();return T(()=>{let o=document.activeElement;o.tagName==="BU\
TTON"&&(e.current.contains(o)||(n.current=o),e.current.focus())},[t]),T(()=>()=>queueMicrotask(()=>n.current?.focus()),[]),e}function vo({object:t,look:e}){let{
story:n,moment:o}=v(),[s,i]=[n.objects[e.owner],n.objects[e.node]],a=n.failure&&n.findings[0]?.object===t.id,c=_t().items.find(l=>[l.object,l.culprit].includes(
t.id));return r(w,{children:[r("p",{class:"line",children:[r(V,{look:e}),t.namespace&&r("span",{class:"faint",children:["in ",t.namespace]}),i&&r("span",{children:[
r("span",{class:"faint",children:"on"})," ",r(I,{object:i,isBare:!0})]}),s&&r("span",{children:[r("span",{class:"faint",children:"owned by"})," ",r(I,{object:s})]})]}),
c&&r("div",{class:"why",children:[r("b",{children:ht(c,t)}),!a&&r(je,{text:c.evidence})]}),["Service","Ingress"].includes(t.kind)&&r(vt,{object:t}),t.kind==="No\
de"&&r(re,{pods:o.podsOn(t)})]})}function bo({object:t}){let{t:e}=v(),n=se(t.changes,e),o=t.changes.find(s=>s.t>e);return r("p",{class:"line",children:[r(V,{look:{
tone:"idle",word:n?"Deleted":"Does not exist"}}),o&&r("span",{children:[r("span",{class:"faint",children:"created at"})," ",r(Y,{t:o.t})]})]})}function hn(){let{story:t,moment:e,passes:n}=v(),o=O(()=>{let i=t.changes.filter(a=>a.op!=="found"&&!a.object.routine);return new Set(i.map(a=>a.object.kind))},
[t.edition]),s=O(()=>{let i=e.objects.filter(l=>n(l,K(e.look(l)))),a=[...Map.groupBy(i,l=>l.kind)],c=([l,p])=>2*o.has(l)+p.some(f=>f.custom||f.namespace);return a.
sort((l,p)=>c(p)-c(l)||l[0].localeCompare(p[0]))},[e,n]);return r("div",{class:"scroll objects",children:[!s.length&&r("p",{class:"empty padded",children:"No ma\
tching objects at this time."}),s.map(([i,a])=>r(N,{title:i,aside:z(a.length),children:r(R,{items:a,limit:o.has(i)?12:3,toneOf:c=>e.look(c).tone,children:c=>r(ve,
{object:c,showsNamespace:!0,isBare:!0},c.id)})},i))]})}var Xe=[],qe=class{#e;#n=new Map;#t=new Map;#o=new Map;constructor(e,n){this.story=e,this.#e=e.looksAt(n),this.objects=e.sorted.filter(o=>this.#e[o.id]);for(let o of this.
objects){let s=this.#e[o.id];wt(this.#o,o.custom?"custom":o.kind,o),s.owner!==void 0&&wt(this.#n,s.owner,o),s.node!==void 0&&wt(this.#t,s.node,o)}}look(e){return this.#e[e.
id]}all(e){return this.#o.get(e)??Xe}owner(e){let n=this.story.objects[this.look(e)?.owner];return n&&this.look(n)?n:void 0}owned(e){return this.#n.get(e.id)??Xe}podsOn(e){
return this.#t.get(e.id)??Xe}targets(e){let n=new Map;for(let o of[e,...this.owned(e)])for(let[s,i]of this.look(o)?.targets??Xe){let a=typeof s=="number";n.set(
s,a?{object:this.story.objects[s],ready:i}:{address:s,ready:i})}return[...n.values()]}};function wt(t,e,n){let o=t.get(e);o?o.push(n):t.set(e,[n])}function gn({
namespace:t,search:e}){let n=e.toLowerCase().split(/\s+/).filter(Boolean);return(o,s="")=>{if(t&&o?.namespace&&o.namespace!==t)return!1;if(!n.length)return!0;let i=`${o?
`${o.kind}/${o.name} ${o.namespace}`:""} ${s}`.toLowerCase();return n.every(a=>i.includes(a))}}var Ge=class{constructor(e,n){this.image=new ImageData(e,n),this.width=e,this.data=new Uint32Array(this.image.data.buffer)}fill(e,n,o,s,i){for(let a=o;a<o+i;a++){
let c=a*this.width+n;for(let l=c;l<c+s;l++)this.data[l]=e}}outline(e,n,o,s,i){this.fill(e,n,o,s,1),this.fill(e,n,o+i-1,s,1),this.fill(e,n,o,1,i),this.fill(e,n+s-
1,o,1,i)}cross(e,n,o,s,i){for(let a=0;a<s-1;a++){let c=Math.round(a*(i-2)/(s-2));this.fill(e,n+a,o+c,2,2),this.fill(e,n+s-2-a,o+c,2,2)}}};function vn(t){let e=[
1,3,5].map(n=>parseInt(t.slice(n,n+2),16));return new Uint32Array(Uint8Array.of(...e,255).buffer)[0]}var yo=["sunken","mark","busy","bad","faint","accent"],Ye=2,J=2,bn=11;function yn({tiles:t}){let{moment:e,go:n,chosen:o,passes:s}=v(),[i,a]=Ie(),[c,l]=C(null),p=xo(),
f=ko(t,a,e.story);T(()=>wo(i.current,f,t,e,o,p),[e,s,a,f.height,o,p]);let d=m=>{let[h,g]=[m.offsetX-J,m.offsetY-J],k=Math.floor(h/f.stepX),b=k<f.columns&&t[Math.
floor(g/f.stepY)*f.columns+k];if(!b)return null;let[M,x]=[h%f.stepX,g%f.stepY].map(ee=>Math.floor((ee-Ye)/f.cell));return M>=0&&M<f.side&&x>=0&&kn(b,f,e)[x*f.side+
M]||b.node},_=m=>{let h={ArrowLeft:-1,ArrowRight:1,ArrowUp:-f.columns,ArrowDown:f.columns}[m.key];if(!h)return;m.preventDefault();let g=t.findIndex(b=>b.node===
o),k=t[g<0?0:g+h];k&&n({object:k.node.key})},u=c&&e.look(c);return r("canvas",{ref:i,class:"map",width:f.width,height:f.height,style:{height:`${f.height}px`},tabIndex:0,
role:"application","aria-label":`Map of ${G(t.length,"node")}. Use the arrow keys to select a node.`,title:u?`${c.kind} ${c.name}, ${K(u)}`:"",onPointerMove:m=>l(
d(m)),onClick:m=>d(m)&&n({object:d(m).key}),onKeyDown:_})}function ko(t,e,n){let o=Math.max(4,n.about.most_pods),s=Math.min(Math.ceil(Math.sqrt(o)),bn),i=Math.min(
Math.ceil(o/s),bn),a=t.length*o>3e3?5:10,[c,l]=[s,i].map(f=>f*a-1+2*Ye+J),p=Math.max(1,Math.floor((e-J)/c));return{side:s,rows:i,cell:a,stepX:c,stepY:l,columns:p,
width:e,height:Math.ceil(t.length/p)*l+J}}function kn({pods:t},{side:e,rows:n},o){return t.length<=e*n?t:mt(t,s=>o.look(s).tone).slice(0,e*n)}function wo(t,e,n,o,s,i){
if(!e.width)return;let a=new Ge(e.width,e.height),[c,l,p]=[e.stepX-J,e.stepY-J,e.cell-1],f=[];n.forEach((d,_)=>{let u=J+_%e.columns*e.stepX,m=J+Math.floor(_/e.columns)*
e.stepY;a.fill(i.sunken,u,m,c,l),kn(d,e,o).forEach((g,k)=>{let b=u+Ye+k%e.side*e.cell,M=m+Ye+Math.floor(k/e.side)*e.cell,{tone:x}=o.look(g);x==="ok"?a.fill(i.mark,
b,M,p,p):x==="busy"?a.outline(i.busy,b,M,p,p):x==="idle"?a.fill(i.faint,b,M+(p>>1),p,1):f.push(()=>a.cross(i.bad,b-2,M-2,p+4,p+4)),g===s&&f.push(()=>a.outline(i.
accent,b-2,M-2,p+4,p+4))});let{tone:h}=o.look(d.node);if(h!=="ok"&&a.outline(i[h],u,m,c,l),h==="bad"&&a.cross(i.bad,u,m,c,l),d.node===s)for(let g of[1,2])a.outline(
i.accent,u-g,m-g,c+2*g,l+2*g)});for(let d of f)d();t.getContext("2d").putImageData(a.image,0,0)}function xo(){let[t,e]=C();T(()=>(addEventListener("themechange",
e),()=>removeEventListener("themechange",e)),[]);let n=Le("(prefers-color-scheme: dark)");return O(()=>{let o=getComputedStyle(document.documentElement);return Object.
fromEntries(yo.map(s=>[s,vn(o.getPropertyValue(`--${s}`))]))},[t,n])}var So=12,Mo={tone:"bad",word:"Powered off"};function xn(){let{moment:t,passes:e,place:n}=v(),o=n.search||n.namespace,s=l=>o?l.filter(p=>e(p)):l,i=t.all("Node").
map(l=>({node:l,pods:n.search&&e(l)?t.podsOn(l):s(t.podsOn(l))})).filter(({node:l,pods:p})=>p.length||e(l)),a=s(t.all("Pod").filter(l=>t.look(l).node===void 0)),
c=i.reduce((l,p)=>l+p.pods.length,0);return r(N,{title:"Nodes",aside:`${G(c,"pod")} on ${G(i.length,"node")}`,children:[i.length>So?r(w,{children:[r(Po,{tiles:i}),
r(yn,{tiles:i})]}):r("div",{class:"nodes",children:i.map(l=>r(Co,{...l},l.node.id))}),a.length>0&&r("div",{class:"card unplaced",children:[r("div",{class:"row k\
ind",children:"Unscheduled pods"}),r(re,{pods:a})]})]})}function Co({node:t,pods:e}){let{story:n,moment:o,t:s}=v(),i=o.look(t),a=n.spans.processes.findLast(p=>p.
name===t.name&&p.t<=s),c=a&&!q(a,s),l=!c&&se(n.usage,s)?.nodes[t.name];return r("div",{class:`card node ${c?"bad":i.tone}`,role:"group","aria-label":`Node ${t.name}`,
children:[r("div",{class:"row",children:[r(I,{object:t,isBare:!0}),r("span",{class:"note"}),r(V,{look:i})]}),c&&r(V,{look:Mo}),l&&r("div",{class:"usage",children:[
r(wn,{name:"CPU",text:l.cpu.toFixed(2),share:l.cpu/i.cpu}),r(wn,{name:"Memory",text:sn(l.memory),share:l.memory/i.memory})]}),r(re,{pods:e}),!e.length&&r("p",{class:"\
empty",children:"No pods"})]})}function wn({name:t,text:e,share:n}){return r("span",{class:"meter",style:{"--share":Math.min(n||0,1)},children:[t," ",e]})}function Po({
tiles:t}){let{moment:e}=v(),[n,o]=[new Map,new Map],s=(a,c)=>{a.has(c.word)?a.get(c.word).total++:a.set(c.word,{tone:c.tone,total:1})};for(let a of t){s(n,e.look(
a.node));for(let c of a.pods)s(o,e.look(c))}let i=(a,c)=>[...a].sort().map(([l,{tone:p,total:f}])=>r("span",{class:`swatch ${c} ${p}`,children:[z(f)," ",c,f===1?
"":"s"," ",l]}));return r("p",{class:"tally",children:[i(n,"node"),i(o,"pod")]})}function Sn(){let{story:t,t:e}=v(),n=[...t.spans.faults,...t.spans.gaps].filter(o=>q(o,e));return r("div",{class:"scroll overview",children:[n.map(o=>r("p",{class:"\
notice",children:[r(P,{name:"fault"}),o.text," ",r("span",{class:"faint",children:["since ",j(o.t)]})]})),r("div",{class:"columns",children:[r("div",{children:[
r(ln,{}),r(pn,{})]}),r("div",{children:[r(xn,{}),r($o,{})]})]})]})}function $o(){let{story:t,t:e}=v(),n=t.spans.processes.filter(i=>i.t<=e&&!i.node&&!i.name.includes(
"/")),o=[...new Map(n.map(i=>[i.name,i])).values()];if(!o.length)return null;let s=i=>q(i,e)?"ok":"bad";return r(N,{title:"Processes",children:r("div",{class:"c\
hips",children:r(R,{items:o,limit:24,toneOf:s,children:i=>r("span",{class:`chip ${s(i)}`,children:[r(P,{name:s(i),label:q(i,e)?"running":void 0}),i.name,!q(i,e)&&
r("span",{class:"word",children:i.text})]},i.name)})})})}var Oo=[.01,.02,.05,.1,.2,.5,1,2,5,10,15,30,60,120,300,600,1800,3600,21600,86400],Mn=70,Ze=14,xt=4,Eo=4;function Cn(t,e,n){let{steps:o,faults:s,gaps:i}=t.spans,
a=new Set(o.map(u=>u.parent)),c=o.filter(u=>!a.has(u.id)),l=t.events.filter(u=>u.warning),p=t.refusals.filter(u=>!u.usual),f=t.changes.filter(u=>u.op!=="found"&&
!u.object.routine),d=u=>[u.object?.name,u.text??u.message].filter(Boolean).join(": ");return[["axis","",!0,()=>To(n)],["steps","Test",o.length,()=>Je(c,n,t.end)],
...Ao(s).map((u,m)=>[m?`faults-${m}`:"faults",m?"":"Faults",!0,()=>Je(u,n,t.end,"fault")]),["gaps","Not recorded",i.length,()=>Je(i,n,t.end)],["restarts","Resta\
rts",t.restarts.length,()=>ye(t.restarts,n,"restart",d)],["refusals","Rejected",p.length,()=>ye(p,n,"bad",d)],["warnings","Warnings",t.warnings.length,()=>ye(t.
warnings,n,"bad",d)],["events","Events",!0,()=>[ye(t.events,n,"none",d),ye(l,n,"bad",d)]],["changes","Changes",!0,()=>No(f,n)],["chosen",e?.kind,!0,()=>e&&[Je(Io(
e),n,t.end),Lo(e,n)]]].filter(([,,u])=>u).map(([u,m,,h])=>({id:u,name:m,body:r("div",{class:`lane ${u}-lane`,children:n.width>0&&h()},u)}))}function Ao(t){let e=[];
for(let n of t){let o=e.find(s=>(s.at(-1).until??1/0)<n.t);o||e.length===Eo?(o??e.at(-1)).push(n):e.push([n])}return e}var le=(t,{from:e,span:n,width:o})=>(t-e)/
n*o;function To(t){let{from:e,span:n,width:o}=t,s=Oo.find(c=>c/n*o>=Mn)??n,i=Math.max(0,-Math.floor(Math.log10(s))),a=[];for(let c=Math.ceil(e/s);le(c*s,t)<o-Mn/
2;c++)a.push(r("span",{class:"tick",style:{left:`${le(c*s,t)}px`},children:j(c*s,i)}));return a}function Je(t,e,n,o){let s=-1/0;return t.map(i=>{let a=Math.max(
le(i.t,e),0),c=Math.min(le(i.until??n,e),e.width);if(c<0||a>e.width||c<s+1&&i.tone!=="bad"&&!o)return null;s=c;let l=Math.max(c-a-1,o?Ze+4:2);return r("span",{class:`\
bar ${i.tone}`,title:i.text,style:{left:`${a}px`,width:`${l}px`},children:[l>Ze&&r(P,{name:o??i.tone}),l>3*Ze&&r("span",{class:"clip",children:i.text})]})})}function St(t,{
from:e,span:n,width:o},s){let i=[],a=D(t,e-1e-9);for(let c=0;c<o;c+=s){let l=D(t,e+(c+s)/o*n);l>a&&i.push({x:c,first:t[a],total:l-a}),a=l}return i}function ye(t,e,n,o){
return St(t,e,n==="none"?xt:Ze).map(({first:s,total:i})=>r("span",{class:"mark","data-t":s.t,title:i>1?`${o(s)}
and ${i-1} more`:o(s),style:{left:`${le(s.t,e)}px`},children:r(P,{name:n})}))}function No(t,e){let n=St(t,e,xt),o=Math.max(4,...n.map(s=>s.total));return n.map(
({x:s,total:i})=>r("span",{class:"column",title:G(i,"change"),style:{left:`${s}px`,"--share":Math.sqrt(i/o)}}))}function Lo(t,e){return St(t.changes,e,xt).map(({
first:n})=>r("span",{class:"notch",style:{left:`${le(n.t,e)}px`}}))}function Io(t){let e=[];for(let{t:n,look:o}of t.changes){let s=e.at(-1),i=o&&(K(o)||t.name);
s?.until===null&&s.text===i||(s?.until===null&&(s.until=n),o&&e.push({t:n,until:null,text:i,tone:o.tone}))}return e}var Ro=[.25,1,4,16],Pn=.05,ue=2;function $n(){let{story:t,t:e,go:n,chosen:o,place:s}=v(),[i,a]=Ie(),{from:c,span:l,isZoomed:p,zoom:f,pan:d}=Do(Math.max(t.end,Pn),
e),_=jo(),u=y=>{_.stop(),n({t:y>=t.end?null:Math.max(0,y)})},m=y=>u(Math.round(y*1e4)/1e4),h=y=>{let U=o?.changes??t.changes.filter(B=>!B.object.routine),H=y>0?
U[D(U,e)]:U.findLast(B=>B.t<e);H&&u(H.t)};ce({" ":_.toggle,ArrowLeft:y=>m(e-l/(y.shiftKey?10:100)),ArrowRight:y=>m(e+l/(y.shiftKey?10:100)),",":()=>h(-1),".":()=>h(
1),"+":()=>f(ue),"=":()=>f(ue),"-":()=>f(1/ue),0:()=>f(0),f:()=>t.failure&&u(t.failure.t)});let g=y=>c+(y.clientX-i.current.getBoundingClientRect().left)/a*l,k=y=>{
i.current.setPointerCapture(y.pointerId);let U=y.target.closest("[data-t]");U?u(Number(U.dataset.t)):m(g(y))},b=y=>i.current.hasPointerCapture(y.pointerId)&&m(g(
y)),M=y=>{y.preventDefault(),Math.abs(y.deltaX)>Math.abs(y.deltaY)?d(y.deltaX/a*l):f(ue**(-y.deltaY/200),g(y))},x=y=>{let U={Home:0,End:t.end}[y.key];U!==void 0&&
u(U)},Q=O(()=>Cn(t,o,{from:c,span:l,width:a}),[t.edition,o,c,l,a]),ee=y=>({transform:`translateX(${(y-c)/l*a}px)`}),fe=t.about.live&&s.t===null;return r("footer",
{"aria-label":"Timeline",children:[r("div",{class:"controls",children:[r(A,{icon:"previous",label:"Previous change",onClick:()=>h(-1)}),r(A,{icon:_.isOn?"pause":
"play",label:_.isOn?"Pause":"Play",onClick:_.toggle}),r(A,{icon:"next",label:"Next change",onClick:()=>h(1)}),r("select",{"aria-label":"Speed",value:_.speed,onChange:y=>_.
setSpeed(Number(y.target.value)),children:Ro.map(y=>r("option",{value:y,children:[y,"\xD7"]}))}),r("span",{class:"now",children:[r("b",{children:j(e)}),r("span",
{class:"faint",children:[" ","of ",j(t.end)," \xB7 ",new Date((t.about.began+e)*1e3).toISOString().slice(11,19)," UTC"]})]}),t.failure&&r("button",{class:"butto\
n","aria-label":"Go to the failure",onClick:()=>u(t.failure.t),children:[r(P,{name:"bad"})," ",r("span",{class:"wide",children:"Failure"})]}),t.about.live&&r("b\
utton",{class:"button","aria-pressed":fe,onClick:()=>u(t.end),children:fe?"Live":"Go live"}),r(A,{icon:"minus",label:"Zoom out",disabled:!p,onClick:()=>f(1/ue)}),
r(A,{icon:"plus",label:"Zoom in",onClick:()=>f(ue)}),r(A,{icon:"fit",label:"Show the whole run",disabled:!p,onClick:()=>f(0)})]}),r("div",{class:"lanes",children:[
r("div",{class:"names","aria-hidden":"true",children:Q.map(y=>r("div",{class:"clip",title:y.name,children:y.name},y.id))}),r("div",{ref:i,class:"track",tabIndex:0,
role:"slider","aria-label":"Time","aria-valuemin":0,"aria-valuemax":t.end,"aria-valuenow":e,"aria-valuetext":j(e),onPointerDown:k,onPointerMove:b,onWheel:M,onKeyDown:x,
children:[Q.map(y=>y.body),t.failure&&r("div",{class:"failed",style:ee(t.failure.t)}),r("div",{class:"cursor",style:ee(e)})]})]})]})}function Do(t,e){let[n,o]=C(
null),{from:s,span:i}=n??{from:0,span:t},a=(c,l)=>o(l>=t?null:{from:Math.max(0,Math.min(c,t-l)),span:l});return W(()=>{(e<s||e>s+i)&&a(e-i/2,i)},[e]),{from:s,span:i,
isZoomed:n!==null,pan:c=>a(s+c,i),zoom(c,l=e){let p=Math.max(i/c,Pn);a(l-(l-s)/i*p,p)}}}function jo(){let{story:t,t:e,go:n}=v(),[o,s]=C(!1),[i,a]=C(1),c=$();return c.
current={t:e,isOn:o},W(()=>{if(!o)return;let p=performance.now(),f=requestAnimationFrame(function d(){if(!c.current.isOn)return;let _=performance.now(),u=Math.round(
c.current.t*1e3+(_-p)*i)/1e3;p=_,n({t:u<t.end?u:null}),u<t.end?f=requestAnimationFrame(d):s(!1)});return()=>cancelAnimationFrame(f)},[o,i]),{isOn:o,speed:i,setSpeed:a,
toggle:()=>{let p=e>=t.end||e===t.failure?.t;!o&&p&&n({t:0}),s(!o)},stop:()=>s(!1)}}function On({story:t,server:e}){let[n,o]=tn(t),[,s]=C();W(()=>{e&&(e.onNews=()=>s({}))},[e]);let i=Le("(width < 900px)"),a=Math.max(0,Math.min(n.t??t.end,t.end)),
c=O(()=>new qe(t,a),[D(t.changes,a),t.objects.length]),l=O(()=>gn(n),[n.namespace,n.search]),p=t.byKey.get(n.object),f=[...i?[{id:"cause",name:t.failure?"Cause":
"Not ready",body:r(dt,{})}]:[],{id:"overview",name:"Overview",body:r(Sn,{})},{id:"objects",name:"Objects",body:r(hn,{})},{id:"changes",name:"Changes",body:r(He,
{})},{id:"events",name:"Events",body:r(Be,{})},{id:"logs",name:"Logs",body:r(We,{})}];return r(ut.Provider,{value:{story:t,server:e,moment:c,t:a,place:n,go:o,passes:l,
chosen:p},children:[r(an,{}),r("div",{class:p?"panes inspecting":"panes",children:[!i&&r("aside",{class:"side","aria-label":"What happened",children:r(dt,{})}),
r("main",{children:r(ze,{name:"Views",tabs:f,chosen:n.view,onChoose:d=>o({view:d})})}),p&&r(_n,{object:p})]}),r($n,{})]})}var En="argosy-token",Qe=class{trouble="";onNews=()=>{};#e;#n;#t=0;constructor(e){this.#e=e;let n=new URLSearchParams(location.hash.slice(1)).get("token");n&&(localStorage.
setItem(En,n),history.replaceState(null,"",location.pathname)),this.#n=localStorage.getItem(En),addEventListener("hashchange",()=>location.hash.startsWith("#tok\
en=")&&location.reload())}async connect(){await this.#s(),this.#e.about.live&&this.#o()}act(e,n,o){return this.#r(o?"run":"command",{method:"POST",body:JSON.stringify(
{action:e,values:n})})}async#o(){for(;!this.trouble;){try{await this.#s()}catch(e){this.trouble=e.message}this.onNews()}}async#s(){let{parts:e,next:n,anew:o,actions:s,
trouble:i}=await this.#r(`story?from=${this.#t}`);if(o)throw location.reload(),new Error("The oldest data was dropped to stay within the size limit. Reloading\u2026");
for(let a of e)this.#e.add(a);this.#t=n,this.actions=s,this.trouble=i}async#r(e,n){let o={Authorization:`Bearer ${this.#n}`,"Content-Type":"application/json"},s=await fetch(
e,{...n,headers:o}).catch(()=>{throw new Error("Cannot reach argosy ui. Start it again and open the URL that it prints.")});if(!s.ok)throw new Error(await s.text());
return s.json()}};async function Uo(t){let e=new Ae,n=document.getElementById("story"),o=n?null:new Qe(e);try{n?e.add(await Ee(n.textContent)):await o.connect()}catch(s){t.firstElementChild.
textContent=s.message;return}document.title=`${e.about.title} \xB7 Argosy`,t.replaceChildren(),jt(r(On,{story:e,server:o}),t)}Uo(document.getElementById("page"));})();
