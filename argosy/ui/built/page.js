/* Made by `make page`; do not edit. Sources: 67349fa0c490ebb79b26e0a672211b2736e672c38794f2f91d42d2a0880a6f1c */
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
(()=>{var x,Mt,On,Z,Qe,Me,Ct,ke,Pt,nt,et,$t,pe=Symbol.for("pv"),Ce={},Pe=[],An=/^m(i|n|o|s|text|space)$/,Ot=Array.isArray,At=Pe.slice,ne=Object.assign;function te(t){
t&&t.parentNode&&t.remove()}function we(t,e,n,o,r){var i={type:t,props:e,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:pe,__v:r||++Mt,__i:-1,__u:0};return!r&&x.vnode&&x.
vnode(i),i}function M(t){return t.children}function xe(t,e){this.props=t,this.context=e,this.__g=0}function oe(t,e){if(e!=null){for(var n;e<t.__k.length;e++)if((n=t.__k[e])&&
n.__e)return n.__e;if(typeof t.type!="function"||t.props.__P)return null}return t.__&&oe(t.__,t.__i+1)}function tt(t){(8&t.__g||(t.__g|=8,Z.push(t),Me++))&&Qe==
x.debounceRendering||((Qe=x.debounceRendering)||queueMicrotask)(Et)}function Et(){try{for(var t,e,n,o,r,i,a,c=1;Z.length;)if(x.__k&&x.__k(),Z.length>c&&Z.sort(Ct),
t=Z.shift(),c=Z.length,t&&8&t.__g&&(r=t.__P)&&(o=(e=t.__v).__e,i=[],a=[],(n=ne({constructor:pe},e)).__v=e.__v+1,x.vnode&&x.vnode(n),ot(r,n,e,t.__n,r.namespaceURI,
32&e.__u?[o]:null,i,o||oe(e),32&e.__u,a),n.__v=e.__v,n.__.__k[n.__i]=n,It(i,n,a),e.__=e.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(l){return l&&(n.__e=l.__e)})}finally{(Me=Z.length)&&(Qe||queueMicrotask)(Et)}}function Nt(t,e,n,o,r,i,a,c,l,p,f){var d,m,u,_,h,g,k,b=o.__k||Pe;for(Ot(
e)||(e=[e]),l=En(n,e,b,l,g=e.length),d=0;d<g;d++)(u=n.__k[d])!=null&&(m=~u.__i&&b[u.__i]||Ce,u.__i=d,k=ot(t,u,m,r,i,a,c,l,p,f),_=u.__e,(m.ref!=u.ref||8&m.__u)&&
(m.ref&&st(m.ref,null,u,m),u.ref&&f.push(u.ref,u.__c||_,u)),h=h||_,!(4&u.__u)||u.__v&&l&&l==m.__e&&typeof u.type=="function"?typeof u.type=="function"&&k!==void 0?
l=k:_&&(l=_.nextSibling):l=Lt(u,l,t,!m.__v),m.__&&(m.__=m.__e=null),u.__u&=-21);return n.__e=h,l}function En(t,e,n,o,r){var i,a,c,l,p,f,d,m,u,_=n.length,h=_,g=0,
k=0,b=t.__k=Array(r);for(i=0;i<r;i++)(a=e[i])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=b[i]=we(null,a):Ot(
a)?a=b[i]=we(M,{children:a}):a.constructor===pe&&a.__b?a=b[i]=we(a.type,a.props,a.key,a.ref,a.__v):b[i]=a,l=i+g,a.__=t,a.__b=t.__b+1,c=null,~(p=a.__i=Nn(a,n,l,h))&&
(h--,(c=n[p])&&(c.__u|=2)),c&&c.__v?(a.__u|=16,p==l-1?g--:p==l+1?g++:p!=l&&(p>l?g--:g++,k=1)):(~p||(r>_?g--:r<_&&g++),typeof a.type!="function"&&(a.__u|=4))):b[i]=
null;if(k){for(f=[],d=[],i=0;i<r;i++)if((a=b[i])&&16&a.__u){for(g=0,m=f.length;g<m;)f[u=g+m>>1]<a.__i?g=u+1:m=u;f[g]=a.__i,d[i]=g+1}for(g=f.length;i--;)d[i]&&(d[i]==
g?g--:b[i].__u|=4)}if(h)for(i=0;i<_;i++)!(c=n[i])||2&c.__u||(c.__e==o&&(o=oe(c)),rt(c,c));return o}function Lt(t,e,n,o){var r,i,a,c,l;if(typeof t.type=="functio\
n"){if(t.props.__P)return e;if(r=t.__k)for(i=0;i<r.length;i++)(a=r[i])&&(a.__=t,e=Lt(a,e,n,!1));return e}for(e&&!e.parentNode&&(e=oe(t))&&!e.parentNode&&(e=null),
c=t.__e,l=e;l&&l.nodeType==8;)l=l.nextSibling;for(c!=l&&(!o&&n.moveBefore&&c.parentNode?n.moveBefore(c,e):n.insertBefore(c,e||null)),e=c;(e=e&&e.nextSibling)&&e.
nodeType==8&&!e.data.startsWith("$s"););return e}function Nn(t,e,n,o){var r,i=t.key,a=t.type,c=e[n],l=c&&!(2&c.__u);if(c===null&&i==null||l&&i==c.key&&a==c.type)return n;if(o>(l?1:0)){for(r=n-1;r>=0;r--)if((c=
e[r])&&!(2&c.__u)&&i==c.key&&a==c.type)return r;for(r=n+1;r<e.length;r++)if((c=e[r])&&!(2&c.__u)&&i==c.key&&a==c.type)return r}return-1}function St(t,e,n){n==null&&
(n=""),e[0]=="-"?t.setProperty(e,n):t[e]=n}function ye(t,e,n,o,r){var i,a;if(e=="style")if(typeof n=="string")t.style.cssText=n;else{if(typeof o=="string"&&(t.style.
cssText=o=""),o)for(e in o)n&&e in n||St(t.style,e);if(n)for(e in n)o&&n[e]===o[e]||St(t.style,e,n[e])}else if(e[0]=="o"&&e[1]=="n")typeof n!="function"&&(n=null),
(t.__e||(t.__e={}))[e]=n,n&&typeof o=="function"||(a=et[e]||(et[e]=Ln(e)),(t.__a||(t.__a={}))[e]=nt,i=e!=(e=e.replace(Pt,"$1")),(e=e.slice(2))[0]<"a"&&(e=e.toLowerCase()),
n?t.addEventListener(e,a,i):t.removeEventListener(e,a,i));else{if(r=="http://www.w3.org/2000/svg")e=e.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(e!=
"width"&&e!="height"&&e!="href"&&e!="list"&&e!="form"&&e!="tabIndex"&&e!="download"&&e!="rowSpan"&&e!="colSpan"&&e!="role"&&e!="popover"&&e in t)try{return void(t[e]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&e[4]!="-"?t.removeAttribute(e):t.setAttribute(e,e=="popover"&&n==1?"":n)}}function Ln(t){return function(e){
var n=this.__e;if(n){if(n=n[t],e[ke]==null)e[ke]=nt++;else if(e[ke]<this.__a[t])return;return n(x.event?x.event(e):e)}}}function ot(t,e,n,o,r,i,a,c,l,p){var f,d,
m,u,_,h,g,k,b,S,w,Q,ee,fe,y,j,F,U,X=e.type;if(e.constructor!==pe)return null;128&n.__u&&(l=32&n.__u,f=n.__c.__z)&&(e.__u|=l,d=i=[],f.nodeType==8?c=Se(f,i):i.push(
f),c=i[0]||c),(f=x.__b)&&f(e);e:if(typeof X=="function"){m=a.length;try{if(k=e.props,b=(f=X.prototype)&&f.render,S=(f=X.contextType)&&o[f.__c],w=f?S?S.props.value:
f.__:o,(u=n.__c)?(e.__c=u,2&u.__g&&(u.__g|=1)):(b?e.__c=u=new X(k,w):(e.__c=u=new xe(k,w),u.constructor=X,u.render=In),S&&S.sub(u),u.state||(u.state={}),u.__n=o,
u.__g|=8,u.__h=[],u.__k=[]),b&&(u.__s||(u.__s=u.state),X.getDerivedStateFromProps&&(u.__s==u.state&&(u.__s=ne({},u.__s)),ne(u.__s,X.getDerivedStateFromProps(k,u.
__s)))),_=u.props,h=u.state,u.__v=e,n.__c){if(k!==_&&b&&!X.getDerivedStateFromProps&&u.componentWillReceiveProps&&u.componentWillReceiveProps(k,w),e.__v==n.__v&&
!(8&u.__g)||!(4&u.__g)&&u.shouldComponentUpdate&&u.shouldComponentUpdate(k,u.__s,w)===!1){e.__v!=n.__v&&(u.props=k,u.state=u.__s,u.__g&=-9),e.__e=n.__e,e.__k=n.
__k,e.__k.some(function(H){H&&(H.__=e)}),Pe.push.apply(u.__h,u.__k),u.__k=[],u.__h.length&&a.push(u),c=oe(n);break e}u.componentWillUpdate&&u.componentWillUpdate(
k,u.__s,w),b&&u.componentDidUpdate&&u.__h.push(function(){u.componentDidUpdate(_,h,g)})}else b&&!X.getDerivedStateFromProps&&u.componentWillMount&&u.componentWillMount(),
b&&u.componentDidMount&&u.__h.push(u.componentDidMount);u.context=w,u.props=k,u.__P=t,u.__g&=-5,Q=x.__r,ee=b?1:25;do u.__g&=-9,Q&&Q(e),f=u.render(u.props,u.state=
u.__s,u.context);while(8&u.__g&&--ee);b&&(Pe.push.apply(u.__h,u.__k),u.__k=[]),u.state=u.__s,u.getChildContext&&(o=ne({},o,u.getChildContext())),b&&n.__c&&u.getSnapshotBeforeUpdate&&
(g=u.getSnapshotBeforeUpdate(_,h)),fe=f&&f.type===M&&f.key==null?f.props.children:f,k.__P&&(f=c,r=(t=k.__P).namespaceURI,l=i=null,n.props&&n.props.__P!=t&&(n.__k.
some(function(H){H&&rt(H,H)}),n.__k=null),c=n.__k&&oe(n,0)),c=Nt(t,fe,e,n,o,r,i,a,c,l,p),k.__P&&(e.__e=null,c=f),e.__u&=-161,d&&d.some(te),u.__h.length&&a.push(
u),1&u.__g&&(u.__g&=-4)}catch(H){if(a.length=m,e.__v=null,l||i)if(H&&H.then){if(e.__u|=128|l,i){for(~(F=i.indexOf(c||void 0))||(F=i.length);(U=i[F-1])&&U.nodeType==
8;)F--;for(;F<i.length;F++)if(U=i[F])if(i[F]=null,y){if(U==j)break}else{if(U.nodeType!=8)break;U.data.startsWith("$s")&&(j=Se(y=U))}}if(!y){for(;c&&c.nodeType==
8&&c.nextSibling;)c=c.nextSibling;y=c}(f=Se(y=e.__c.__z||(e.__c.__z=y)))?(e.__e=y,c=f):e.__e=c,c=c&&c.nextSibling}else i&&i.some(te);else e.__e=n.__e;e.__k||(e.
__k=n.__k||[]),e.__k.some(function(xt){xt&&(xt.__=e)}),H&&H.then||Tt(e),(f=n.__c)&&f.__v!=e&&((e.__c=f).__v=e),x.__e(H,e,n)}}else c=e.__e=Tn(n.__e,e,n,o,r,i,a,l,
p,t);return(f=x.diffed)&&f(e),c}function Se(t,e){if(t&&t.nodeType==8&&t.data.startsWith("$s"))for(var n=1;t=t.nextSibling;){if(t.nodeType==8){if(t.data.startsWith(
"$s"))n++;else if(t.data.startsWith("/$s")&&!--n)return t}e&&e.push(t)}}function Tt(t){t&&(t.__c&&(t.__c.__g|=4),t.__k&&t.__k.some(Tt))}function It(t,e,n){for(var o=0;o<
n.length;)st(n[o++],n[o++],n[o++]);x.__c&&x.__c(e,t),t.some(function(r){try{t=r.__h,r.__h=[],t.some(function(i){i.call(r)})}catch(i){x.__e(i,r.__v)}})}function Tn(t,e,n,o,r,i,a,c,l,p){
var f,d,m,u,_,h,g,k,b=n.props||Ce,S=e.props,w=e.type;if(w=="svg"?r="http://www.w3.org/2000/svg":w=="math"?r="http://www.w3.org/1998/Math/MathML":r||(r="http://w\
ww.w3.org/1999/xhtml"),i){for(f=0;f<i.length;f++)if((_=i[f])&&(w?_.localName==w:_.nodeType==3)){t=_,i[f]=null;break}}if(!t){if(k=p.ownerDocument||document,!w)return k.
createTextNode(S);t=k.createElementNS(r,w,S.is?S:p),c&&(x.__m&&x.__m(e,i),c=!1),i=null}if(w){if(p=w=="template"&&t.content||t,i=w=="textarea"&&S.defaultValue!=null?
null:i&&At.call(p.childNodes),!c&&i)for(b={},f=0;f<t.attributes.length;f++)b[(_=t.attributes[f]).name]=_.value;for(f in b)_=b[f],f=="dangerouslySetInnerHTML"?m=
_:f=="children"||f in S||f=="value"&&"defaultValue"in S||f=="checked"&&"defaultChecked"in S||ye(t,f,null,_,r);for(f in S)_=S[f],f=="children"?u=_:f=="dangerousl\
ySetInnerHTML"?d=_:f=="value"?h=_:f=="checked"?g=_:c&&typeof _!="function"||b[f]===_||ye(t,f,_,b[f],r);d?(c||m&&(d.__html==m.__html||d.__html==t.innerHTML)||(t.
innerHTML=d.__html),e.__k=[]):(m&&(t.textContent=""),(w=="foreignObject"||r=="http://www.w3.org/1998/Math/MathML"&&An.test(w))&&(r="http://www.w3.org/1999/xhtml"),
Nt(p,u,e,n,o,r,i,a,i?i[0]:n.__k&&oe(n,0),c,l),i&&i.some(te)),c&&w!="textarea"||(f="value",w=="progress"&&h==null?t.removeAttribute(f):h==null||h===t[f]&&(w!="pr\
ogress"||h)||ye(t,f,h,b[f],r),f="checked",g!=null&&g!=t[f]&&ye(t,f,g,b[f],r))}else b===S||c&&t.data==S||(t.data=S);return t}function st(t,e,n,o){try{typeof t=="\
function"?e?e.__x=t(e)||1:o&&(o=o.__c||o.__e)&&(e=o.__x)&&(o.__x=null,typeof e=="function"?e():t(null)):t.current=e}catch(r){x.__e(r,n)}}function rt(t,e,n){var o,
r,i,a;if(x.unmount&&x.unmount(t),!(o=t.ref)||o.current&&o.current!=t.__e||st(o,null,e,t),o=t.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(c){
x.__e(c,e)}o.__P=o.__n=null}if(o=t.__k)for(a=0;a<o.length;a++)o[a]&&rt(o[a],e,typeof t.type!="function"||n&&!t.props.__P);n||((o=t.__c)&&(o=o.__z)&&(r=Se(o,i=[]))&&
(o==t.__e&&i.some(te),te(r),te(o)),te(t.__e)),t.__e=t.__c=t.__=null}function In(t,e,n){return this.constructor(t,n)}function Rt(t,e){var n,o,r,i;x.__&&x.__(t,e),
e.nodeType==9&&(e=e.documentElement),o=(n=t&&32&t.__u)?null:e.__k,e.__k=we(M,{children:[t]}),r=[],i=[],ot(e,e.__k,o||Ce,Ce,e.namespaceURI,o?null:e.firstChild?At.
call(e.childNodes):null,r,o?o.__e:e.firstChild,n,i),It(r,e.__k,i),e.__k.props.children=null}function Dt(t){function e(n){var o,r;return this.getChildContext||(o=new Set,(r={})[e.__c]=this,this.getChildContext=function(){return r},this.shouldComponentUpdate=
function(i){this.props.value!=i.value&&o.forEach(function(a){a.__g|=4,tt(a)})},this.sub=function(i){o.add(i);var a=i.componentWillUnmount;i.componentWillUnmount=
function(){o.delete(i),a&&a.call(i)}}),n.children}return e.__c="__cC"+$t++,e.__=t,e.Provider=(e.Consumer=function(n,o){return n.children(o)}).contextType=e,e}x={__e:function(t,e,n,o){for(var r,i,a;e=e.__;)if((r=e.__c)&&(e=r.__v)&&!(1&r.__g)){r.__g|=4;try{if((a=(i=r.constructor)&&i.getDerivedStateFromError)&&r.setState(
i.getDerivedStateFromError(t)),r.componentDidCatch&&(r.componentDidCatch(t,o||{}),a=1),a&&8&r.__g)return void(r.__g|=2)}catch(c){t=c}}throw Me=0,t}},Mt=0,On=function(t){
return t!=null&&t.constructor===pe},xe.prototype.setState=function(t,e){var n=this.__s;n&&n!=this.state||(n=this.__s=ne({},this.state)),typeof t=="function"&&(t=
t(ne({},n),this.props)),t&&(ne(n,t),this.__v&&(e&&this.__k.push(e),tt(this)))},xe.prototype.forceUpdate=function(t){this.__v&&(this.__g|=4,t&&this.__h.push(t),tt(
this))},xe.prototype.render=M,Z=[],Me=0,Ct=function(t,e){return t.__v.__b-e.__v.__b},ke=Symbol(),Pt=/(PointerCapture)$|Capture$/i,nt=0,et={},$t=0;var Kt,T,Bt,it=Object.is,de=0,Vt=[],$e=[],A=x,jt=A.__r,Ht=A.diffed,Ft=A.__c,Ut=A.unmount;function ie(t){var e=Kt++;A.__h&&A.__h(T,e,de||t),de=0;var n=T.__H||(T.
__H={__:[],__h:[]});return n.__[e]||(n.__[e]={})}function C(t){return de=1,Rn(Gt,t)}function Rn(t,e,n){var o,r=ie(2);return r.t=t,r.__c||(r.__=[n?n(e):Gt(void 0,
e),function(i){var a=(r.__N||r.__)[0],c=r.t(a,i);it(a,c)||(r.__N=[c,r.__[1]],r.__c.setState({}))}],r.__c=T,T.__f||(T.__f=!0,T.shouldComponentUpdate=(o=T.shouldComponentUpdate,
function(i,a,c){var l=this.__H;if(!l)return!0;var p=!1,f=this.props!=i;if(l.__.some(function(m){m.__N&&(p=!0,it(m.__[0],m.__N[0])||(f=!0))}),o){var d=o.call(this,
i,a,c);return p?d||f:d}return!p||f}))),r.__}function W(t,e){var n=ie(3);!A.__s&&ct(n.__H,e)&&(n.__P=!0,n.__=t,n.u=e,T.__H.__h.push(n))}function N(t,e){var n=ie(
4);!A.__s&&ct(n.__H,e)&&(n.__P=!1,n.__=t,n.u=e,T.__h.push(n))}function $(t){return de=5,O(function(){return{current:t}},[])}function O(t,e){var n=ie(7);return ct(n.__H,e)&&(n.__=t(),n.__H=e),n.__}function Xt(t,e){return de=8,O(function(){return t},e)}function qt(t){var e=T.context[t.
__c],n=ie(9);return n.c=t,e?(n.__==null&&(n.__=!0,e.sub(T)),e.props.value):t.__}function Yt(){for(var t=ie(11),e=T.__v;!t.__;){var n=e.__c||e,o=n.__m||!e.__&&(n.__m=["P0",0]);o&&(t.__=o[0]+"-"+o[1]++),e=e.__}return t.__}function Jt(t){for(var e,
n=[],o=function(){try{me(e)}catch(r){t?A.__e(r,{__:(e=e.__P)&&e.__v}):(e.__c=function(){throw r},n.push(e))}};e=$e.shift();)o();$e=n}function Dn(){var t;do for(Jt(
1);t=Vt.shift();){var e=t.__H;if(t.__P&&e)try{e.__h.some(me),e.__h.some(at),e.__h=[]}catch(n){e.__h=[],A.__e(n,t.__v)}}while($e.length)}A.__k=Jt,A.__r=function(t){
jt&&jt(t);var e=t.__c,n=e.__H;n&&(T==e?e.__h=[]:(n.__h.some(me),n.__h.some(at)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=void 0})),T=e,Kt=0},
A.diffed=function(t){Ht&&Ht(t);var e=t.__c;e&&e.__H&&(e.__H.__h.length&&zt(Vt.push(e)),e.__H.__.some(function(n){n.u&&(n.__H=n.u)})),T=null},A.__c=function(t,e){
e.some(function(n){try{n.__h.some(me),n.__h=n.__h.filter(function(o){return!o.__||at(o)})}catch(o){n.__h=[function(){throw o}]}}),Ft&&Ft(t,e)},A.unmount=function(t){
Ut&&Ut(t);var e,n,o=t.__c;o&&o.__H&&(o.__H.__.some(function(r){try{if(r.__P&&r.__c){if(n===void 0){for(n=t.__;n&&(!n.__c||!n.__c.__P);)n=n.__;n=n&&n.__c}r.__P=n,
zt($e.push(r))}else me(r)}catch(i){e=i}}),o.__H=void 0,e&&A.__e(e,o.__v))};var Wt=typeof requestAnimationFrame=="function";function Bn(t){var e=function(){clearTimeout(
n),Wt&&cancelAnimationFrame(o),setTimeout(t)},n=setTimeout(e,35),o=Wt&&requestAnimationFrame(e)}function zt(t){t!=1&&Bt==A.requestAnimationFrame||((Bt=A.requestAnimationFrame)||
Bn)(Dn)}function me(t){var e=t.__c;typeof e=="function"&&(t.__c=void 0,e())}function at(t){t.__c=t.__()}function ct(t,e){return!t||t.length!=e.length||e.some(function(n,o){
return!it(n,t[o])})}function Gt(t,e){return typeof e=="function"?e(t):e}var jn=150,_e={t:null,view:"overview",object:"",tab:"history",namespace:"",search:""},lt=Dt(),v=()=>qt(lt);function Hn(t){if(!t.failure)return _e;let e=t.findings[0],
n=t.objects[e?.object]?.key??"",o=matchMedia("(width < 900px)").matches;return{..._e,t:t.failure.t,...o?{view:"cause"}:{object:n,tab:e?.tab??_e.tab}}}function Zt(t){
let e=new URLSearchParams(location.hash.slice(1));if(!e.size)return Hn(t);let n=Object.fromEntries(Object.entries(_e).map(([r,i])=>[r,e.get(r)??i])),o=parseFloat(
n.t);return{...n,t:Number.isFinite(o)?o:null}}function he(t){let e=Object.entries(t).filter(([n,o])=>n==="view"||o!==_e[n]);return`#${new URLSearchParams(e).toString().
replaceAll("%2F","/")}`}function Qt(t){let[e,n]=C(()=>Zt(t)),o=$(e),r=$();W(()=>{let a=()=>{clearTimeout(r.current),n(o.current=Zt(t))};return addEventListener(
"popstate",a),()=>removeEventListener("popstate",a)},[t]);let i=Xt(a=>{let[c,l]=[o.current,{...o.current,...a}];n(o.current=l),clearTimeout(r.current),l.object!==
c.object||l.view!==c.view?(history.replaceState(null,"",he(c)),history.pushState(null,"",he(l))):r.current=setTimeout(()=>history.replaceState(null,"",he(l)),jn)},
[]);return[e,i]}async function Oe(t,e){let n=atob(t),o=new Uint8Array(n.length);for(let i=0;i<n.length;i++)o[i]=n.charCodeAt(i);let r=new Blob([o]).stream().pipeThrough(new DecompressionStream(
"gzip"));return JSON.parse(await new Response(r).text(),e)}function en(t,e,n){return Number.isInteger(e)&&!Number.isSafeInteger(e)&&/^-?\d+$/.test(n?.source)?BigInt(
n.source):e}var Ae=class{about={};end=0;edition=0;objects=[];byKey=new Map;sorted=[];changes=[];events=[];logs=[];refusals=[];restarts=[];usage=[];waits=[];spans={steps:[],
faults:[],processes:[],gaps:[]};findings=[];failure=null;#e=[];#n=[];#t=[];#o=[];#s=0;add(e){for(let{key:n,kind:o,namespace:r,name:i,custom:a,routine:c,system:l}of e.
objects){let p=`${r} ${i}`.replace(/\d+/g,m=>m.padStart(8,"0")),d={id:this.objects.length,key:n,kind:o,namespace:r,name:i,custom:a,routine:c,system:l,order:p,changes:[],
events:[],logs:[]};this.objects.push(d),this.#o.push(void 0),this.byKey.set(d.key,d)}e.objects.length&&(this.sorted=this.objects.toSorted((n,o)=>n.order<o.order?
-1:1)),ge(this.#e,e.looks),ge(this.#n,e.texts),ge(this.#t,e.packs);for(let n of e.changes)this.#r(n);for(let n of["events","logs","refusals","restarts"])for(let o of e[n])
o.object=this.objects[o.object],o.object?.[n]?.push(o),this[n].push(o);ge(this.usage,e.usage),ge(this.waits,e.waits);for(let[n,o]of Object.entries(e.spans))for(let r of o)
this.spans[n][r.id]=r;this.about=e.about,this.end=e.end,this.findings=e.findings,this.failure=e.failure,this.edition++}#r([e,n,o,r,i,a,c,l,p]){let f=this.objects[n],
d=this.#n,m={t:e,object:f,op:o,revision:r,writer:d[i],user:d[a],summary:d[c],look:this.#e[l],lookBefore:f.changes.at(-1)?.look,pack:p};f.changes.push(m),this.changes.
push(m)}looksAt(e){let n=D(this.changes,e);for(;this.#s!==n;){let o=this.#s<n,r=this.changes[o?this.#s++:--this.#s];this.#o[r.object.id]=o?r.look:r.lookBefore}return this.#o.
slice()}async versions(e){let n=[];for(let o of new Set(e.changes.map(r=>r.pack))){typeof this.#t[o]=="string"&&(this.#t[o]=Oe(this.#t[o],en));for(let r of(await this.#t[o])[e.
id])n.push(r.reduce((i,[a,...c])=>ut(i,a,c),n.at(-1)??null))}return n}};function ut(t,[e,...n],o){if(e===void 0)return o[0];if(Array.isArray(t))return t.with(e,
ut(t[e],n,o));let r={...t,[e]:ut(t[e],n,o)};return!n.length&&!o.length&&delete r[e],r}function ge(t,e){for(let n of e)t.push(n)}function D(t,e){let[n,o]=[0,t.length];
for(;n<o;){let r=n+o>>1;t[r].t<=e?n=r+1:o=r}return n}function se(t,e){return t[D(t,e)-1]}function q(t,e){return t.t<=e&&(t.until===null||e<t.until)}function B(t,e=2){let n=Number(t.toFixed(e));if(n<60)return`${n.toFixed(e)} s`;let o=(n%60).toFixed(e).padStart(e?e+3:2,"0"),r=Math.floor(n/60);return r<60?`${r}\
:${o}`:`${Math.floor(r/60)}:${String(r%60).padStart(2,"0")}:${o}`}function tn(t){return t<1?`${Math.round(t*1e3)} ms`:B(t,1)}var Fn=new Intl.NumberFormat("en"),
z=t=>Fn.format(t);function Y(t,e){return`${z(t)} ${e}${t===1?"":"s"}`}function nn(t){return t<2**30?`${Math.round(t/2**20)} MiB`:`${(t/2**30).toFixed(1)} GiB`}function K(t){
return[t.count,t.word].filter(Boolean).join(" ")}var Un=Symbol.for("pv"),Wn=0;function s(t,e,n,o,r,i){e||(e={});var a,c,l=e;if("ref"in l&&typeof t!="function")for(c in l={},e)c=="ref"?a=e[c]:l[c]=e[c];var p={type:t,props:l,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Un,__v:--Wn,__i:-1,__u:0};return(r||i)&&(p.__source=r,p.__self=i),x.vnode&&x.vnode(p),p}var Ee="M8 2.25a5.75 5.75 0 1 0 0 11.5a5.75 5.75 0 1 0 0-11.5",zn={ok:[`${Ee}M5.5 8.2l1.8 1.8l3.2-3.8`],busy:[Ee,"M8 4.5a3.5 3.5 0 0 1 0 7z"],bad:["","M8 1l7.6 \
13.5H.4zM7.2 5.6v4.6h1.6V5.6zM7.2 11.3v1.6h1.6v-1.6z"],idle:[`${Ee}M5.5 8h5`],none:["","M8 6a2 2 0 1 0 0 4a2 2 0 1 0 0-4"],fault:["","M9.5 1L3 9h4l-1 6l7-8.5H8.\
7z"],restart:["M13 8a5 5 0 1 1-1.6-3.7M12 1.8v3h-3"],play:["","M4.5 2.5l9 5.5l-9 5.5z"],pause:["","M4 3h3v10H4zM9 3h3v10H9z"],previous:["M4 3.5v9","M12.5 3.5L6 \
8l6.5 4.5z"],next:["M12 3.5v9","M3.5 3.5L10 8l-6.5 4.5z"],plus:["M3.5 8h9M8 3.5v9"],minus:["M3.5 8h9"],fit:["M2 4v8M14 4v8M4.5 8h7M6.5 6l-2 2l2 2M9.5 6l2 2l-2 2"],
close:["M4 4l8 8M12 4l-8 8"],check:["M3 8.5l3.5 3.5L13 4.5"],link:["M6.5 9.5l3-3M7 4.5l1-1a3.1 3.1 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3.1 3.1 0 0 1 3.5 8l1-1"],theme:[
Ee,"M8 2.25a5.75 5.75 0 0 0 0 11.5z"],keyboard:["M1.5 4h13v8h-13zM5 9.7h6M4 6.7h1M7.5 6.7h1M11 6.7h1"],arrow:["M2.5 8h10M9.5 5l3 3l-3 3"]};function P({name:t,label:e}){
let[n,o]=zn[t];return s("svg",{class:`icon ${t}`,viewBox:"0 0 16 16",role:e&&"img","aria-label":e,"aria-hidden":!e,children:[n&&s("path",{d:n}),o&&s("path",{d:o,
class:"filled"})]})}function E({icon:t,label:e,...n}){return s("button",{class:"icon-button","aria-label":e,title:e,...n,children:s(P,{name:t})})}var ft=5;function I({object:t,tab:e,isBare:n}){let{go:o,chosen:r}=v();return s("button",{class:"link","aria-current":t===r,title:t.key,onClick:()=>o({object:t.key,
...e&&{tab:e}}),children:[!n&&s("span",{class:"kind",children:[t.kind," "]}),t.name]})}function J({t,object:e}){let{go:n}=v();return s("button",{class:"link tim\
e",onClick:()=>n({t,...e&&{object:e.key}}),children:B(t)})}function V({look:t}){return K(t)?s("span",{class:`status ${t.tone}`,children:[s(P,{name:t.tone}),K(t)]}):
null}function Ne({object:t,prefix:e="",instead:n}){let{moment:o,go:r,chosen:i}=v(),a={...o.look(t)??{tone:"bad",word:"missing"},...n},c=[`${t.kind} ${t.name}`,K(
a),a.restarts&&Y(a.restarts,"restart")].filter(Boolean).join(", "),p=t.name.startsWith(e)&&t.name.length>=e.length+ft?t.name.slice(e.length):t.name;return s("bu\
tton",{class:`chip ${a.tone}`,"aria-current":t===i,"aria-label":c,title:c,onClick:()=>r({object:t.key}),children:[s(P,{name:a.tone}),s("span",{class:"name",children:[
s("span",{class:"clip",children:p.slice(0,-ft)}),p.slice(-ft)]}),a.tone!=="ok"&&s("span",{class:"word",children:[" ",a.word," "]}),a.restarts>0&&s("span",{class:"\
word",children:[s(P,{name:"restart"})," ",a.restarts]})]})}function Le(t){let[e,n]=C(()=>matchMedia(t).matches);return N(()=>{let o=matchMedia(t);return o.onchange=()=>n(o.matches),()=>o.onchange=null},[t]),e}function Te(){
let t=$(),[e,n]=C(0);return N(()=>{let o=()=>t.current&&n(t.current.clientWidth),r=new ResizeObserver(()=>requestAnimationFrame(o));return r.observe(t.current),
o(),()=>r.disconnect()},[]),[t,e]}function Ie(t){let e=t?.closest(".scroll");if(!e)return;let n=t.offsetTop+t.offsetHeight;(t.offsetTop<e.scrollTop||n>e.scrollTop+
e.clientHeight)&&(e.scrollTop=n-e.clientHeight*.8)}var Re=40;function ae({entries:t,name:e,empty:n,class:o,children:r}){let{t:i}=v(),a=D(t,i),[,c]=C(),l=$({from:0,to:0}).current;(a<=l.from||a>=l.to)&&Object.assign(
l,{from:a-Re,to:a+Re});let[p,f]=[Math.max(l.from,0),Math.min(l.to,t.length)],d=u=>c({...Object.assign(l,u)}),m=$();return N(()=>Ie(m.current?.querySelector(".en\
try[aria-current=true]")),[t[a-1]?.t]),t.length?s("div",{ref:m,class:`scroll journal ${o}`,role:"group","aria-label":e,children:[p>0&&s("button",{class:"link mo\
re",onClick:()=>d({from:p-8*Re}),children:[z(p)," earlier"]}),s("ol",{children:t.slice(p,f).map((u,_)=>s("li",{class:p+_<a?"entry":"entry later","aria-current":p+
_===a-1,children:[s(J,{t:u.t}),r(u)]},p+_))}),f<t.length&&s("button",{class:"link more",onClick:()=>d({to:f+8*Re}),children:[z(t.length-f)," later"]})]}):s("p",
{class:"empty padded",children:n})}var Kn=["bad","busy"];function L({title:t,aside:e,children:n,class:o}){return s("section",{class:o,children:[s("div",{class:"heading",children:[s("h2",{children:t}),
e&&s("span",{children:e})]}),n]})}function R({items:t,limit:e,toneOf:n,children:o}){let[r,i]=C(e);return t.length<=r?t.map(o):s(M,{children:[(n?pt(t,n):t).slice(
0,r).map(o),s("button",{class:"link more",onClick:()=>i(r*4),children:[z(t.length-r)," more"]})]})}function pt(t,e){let n=[[],[],[]];for(let o of t)n.at(Kn.indexOf(
e(o))).push(o);return n[0].concat(n[1],n[2])}function mt(){let{story:t}=v(),{failure:e,findings:n}=t,o=e?n.slice(1):n;return s(M,{children:[s("div",{class:"scroll cause",tabIndex:0,role:"group","aria-label":"\
Findings",children:[e&&s(L,{title:"Likely cause",children:n.length?s(on,{finding:n[0],isFirst:!0}):s("p",{class:"empty",children:"Nothing in the cluster stands \
out. Changes and Logs show what led up to the failure."})}),e&&s(Vn,{failure:e}),o.length>0&&s(L,{title:e?"Also noticed":"Noticed",children:o.map(r=>s(on,{finding:r}))}),
s(Xn,{})]}),t.spans.steps.length?s(qn,{}):s(Yn,{})]})}function on({finding:t,isFirst:e}){let{story:n}=v(),o=n.objects[t.object];return s("article",{class:e?"fin\
ding first":"finding",children:[s("h3",{children:t.title}),o&&s(I,{object:o,tab:t.tab}),t.text&&s("p",{children:t.text}),t.evidence.length>0&&s("ul",{class:"evi\
dence",children:t.evidence.slice(e?0:-1).map(r=>s("li",{children:[s(J,{t:r.t,object:n.objects[r.object]}),s("span",{children:r.text})]}))})]})}function Vn({failure:t}){
let[e,...n]=t.message.split(`

`),o=t.details||n.join(`

`);return s(L,{title:"The test failed",aside:s(J,{t:t.t}),children:s("div",{class:"failure",children:[s("pre",{tabIndex:0,children:e}),o?s("details",{children:[
s("summary",{children:t.place||"Details"}),s("pre",{tabIndex:0,children:o})]}):s("p",{class:"faint",children:t.place})]})})}function dt(){let{story:t,moment:e,t:n}=v(),
o=se(t.waits,n)??{t:0,items:[],more:0},r=({object:i,culprit:a})=>{let[c,l]=[i,a].map(p=>e.look(t.objects[p]));return!c||t.objects[a].kind==="Pod"&&(!l||l.tone===
"ok")};return{...o,items:o.items.filter(i=>!r(i))}}function Xn(){let{story:t,passes:e}=v(),n=dt(),o=n.items.filter(r=>e(t.objects[r.object],r.text));return s(L,
{title:"Waiting",aside:o.length>0&&`as of ${B(n.t)}`,children:[!o.length&&s("p",{class:"empty",children:"Nothing is waiting at this moment."}),s(R,{items:o,limit:6,
children:r=>s("article",{class:"finding",children:[s(I,{object:t.objects[r.object]}),s("p",{class:"said",children:r.text}),s("p",{class:"reason",children:r.evidence})]},
r.object)}),n.more>0&&s("p",{class:"empty",children:["And ",n.more," more; Objects lists them first."]})]})}function qn(){let{story:t,t:e,go:n}=v(),o=t.spans.steps.
filter(l=>l.depth>0),r=o.length&&o.length===t.spans.steps.length-1?1:0,i=r?o:t.spans.steps,a=se(i,e),c=$();return N(()=>Ie(c.current),[a]),s(L,{title:"Test step\
s",class:"steps",children:s("ol",{class:"scroll",children:i.map(l=>s("li",{class:l.t>e?"later":"",style:{"--depth":l.depth-r},children:s("button",{ref:l===a?c:null,
"aria-current":l===a,title:l.text,onClick:()=>n({t:l.until??l.t}),children:[s(P,{name:l.tone,label:{ok:"passed",bad:"failed",busy:"unfinished"}[l.tone]}),s("spa\
n",{class:"clip",children:l.text}),s("span",{class:"faint",children:l.until!==null&&tn(l.until-l.t)})]})},l.id))})})}function Yn(){let{story:t}=v(),e=O(()=>{let n=new Set(
t.spans.processes.map(c=>c.name)),o=({user:c,writer:l,object:p})=>c&&!c.startsWith("system:")&&!n.has(l)&&!p.routine,r=t.changes.filter(o).map(c=>({...c,text:c.
summary||c.op})),i=t.spans.faults.map(c=>({...c,icon:"fault"})),a=t.restarts.map(c=>({...c,icon:"restart"}));return[...r,...i,...a].sort((c,l)=>c.t-l.t)},[t.edition]);
return s(L,{title:"Highlights",class:"steps highlights",children:s(ae,{entries:e,name:"Highlights",empty:"No writes by users, faults or restarts so far.",class:"",
children:({icon:n,object:o,text:r})=>s("span",{class:"what",children:[n&&s(P,{name:n}),o&&s(I,{object:o})," ",s("span",{class:o&&"faint",children:r})]})})})}function De({title:t,onClose:e,children:n}){let o=$();return N(()=>o.current.showModal(),[]),s("dialog",{ref:o,"aria-label":t,onClose:e,children:[s("div",{class:"\
title",children:[s("h2",{children:t}),s(E,{icon:"close",label:"Close",onClick:()=>o.current.close()})]}),n]})}function Be({about:t,object:e}){let{server:n}=v(),[o,r]=C(null),i=n.actions.filter(c=>c.about.includes(t)),a=[...new Set(i.map(c=>c.button))];return s(M,{children:[
a.map(c=>s("button",{class:"button",disabled:!!n.trouble,onClick:()=>r(c),children:[c,"\u2026"]})),o&&s(De,{title:e?`${o}: ${e.kind} ${e.name}`:o,onClose:()=>r(
null),children:s(Jn,{actions:i.filter(c=>c.button===o),object:e})})]})}function Jn({actions:t,object:e}){let[n,o]=C(0);return s(M,{children:[t.length>1&&s("labe\
l",{class:"field",children:["What",s("select",{value:n,onChange:r=>o(Number(r.target.value)),children:t.map((r,i)=>s("option",{value:i,children:r.title}))})]}),
s(Gn,{action:t[n],object:e},n)]})}function Gn({action:t,object:e}){let{story:n,server:o,moment:r,go:i}=v(),a=n.spans.processes.filter(h=>q(h,n.end)).map(h=>h.name),
c=[...new Set(a)].sort(),l=e?{kind:e.kind.toLowerCase(),namespace:e.namespace,name:e.name,component:e.name}:{component:c[0]??""},[p,f]=C({...Object.fromEntries(
t.fields.map(h=>[h.name,h.preset])),...l,replicas:String((e&&r.look(e)?.replicas)??1)}),[d,m]=C({});W(()=>{let h=!0,g=k=>h&&m({...k,values:p});return o.act(t.name,
p,!1).then(g,k=>g({output:k.message,failed:!0})),()=>h=!1},[p]);let u=d.command&&d.values===p&&!d.isRunning;return s("form",{onSubmit:async h=>{if(h.preventDefault(),
!u)return;m({command:d.command,isRunning:!0}),i({t:null});let g=await o.act(t.name,p,!0).catch(k=>({output:k.message,failed:!0}));m({command:d.command,...g,values:p})},
children:[t.fields.map(({name:h,label:g})=>{let k=b=>f({...p,[h]:b.target.value});return h==="component"&&e?null:s("label",{class:"field",children:[g,h==="compo\
nent"?s("select",{value:p[h],onChange:k,children:c.map(b=>s("option",{children:b},b))}):s("input",{value:p[h],onInput:k,autofocus:!0})]})}),d.command&&s("pre",{
class:"command",children:d.command}),s("pre",{role:"status",class:d.failed?"output bad":"output",children:d.isRunning?"Running\u2026":d.output}),s("button",{class:"\
button primary","aria-disabled":!u,children:"Run"})]})}function ce(t){let e=$();e.current=t,N(()=>{let n=o=>{let r=e.current[o.key];!r||o.defaultPrevented||o.ctrlKey||o.metaKey||o.altKey||o.target.closest(o.key===" "?
"input, select, dialog, button, summary":"input, select, dialog")||(o.preventDefault(),r(o))};return addEventListener("keydown",n),()=>removeEventListener("keyd\
own",n)},[])}var Zn=[["Space","Play or pause"],["\u2190 \u2192","Earlier or later"],[", .","Previous or next change, of the open object if there is one"],["Home End","Beginn\
ing or end, on the timeline"],["F","The moment of failure"],["+ \u2212 0","Zoom in, out, or show the whole run"],["/","Search"],["Esc","Close the object"]];function sn(){
let{story:t,server:e,place:n,go:o}=v(),[r,i]=C(!1),a=$();ce({"/":()=>a.current.select(),"?":()=>i(!0)});let c=O(()=>[...new Set(t.sorted.map(l=>l.namespace))].filter(
Boolean),[t.sorted]);return s("header",{children:[s("span",{class:"brand",children:"Argosy"}),s("h1",{title:t.about.title,children:t.about.title.replace(/^\S+?\.py::/,
"")}),s(Qn,{}),s("div",{class:"tools",children:[t.about.live&&s(Be,{about:"cluster"}),s("select",{"aria-label":"Namespace",value:n.namespace,onChange:l=>o({namespace:l.
target.value}),children:[s("option",{value:"",children:"All namespaces"}),c.map(l=>s("option",{children:l},l))]}),s("input",{ref:a,type:"search","aria-label":"S\
earch",placeholder:"Search",value:n.search,onInput:l=>o({search:l.target.value})}),s(eo,{}),s(E,{icon:"theme",label:"Switch between light and dark",onClick:to}),
s(E,{icon:"keyboard",label:"Keyboard shortcuts",onClick:()=>i(!0)})]}),e?.trouble&&s("p",{class:"trouble",role:"alert",children:e.trouble}),r&&s(De,{title:"Keyb\
oard shortcuts",onClose:()=>i(!1),children:s("dl",{class:"keys",children:Zn.map(([l,p])=>s(M,{children:[s("dt",{children:l.split(" ").map(f=>s("kbd",{children:f}))}),
s("dd",{children:p})]}))})})]})}function Qn(){let{story:t,server:e}=v(),n=t.spans.steps.filter(i=>i.depth===0),[o,r]=["none","Recording"];return t.about.live?[o,
r]=e.trouble?["bad","Disconnected"]:["ok","Live"]:t.failure?[o,r]=["bad","Failed"]:n.length&&n.every(i=>i.tone==="ok")&&([o,r]=["ok","Passed"]),s("span",{class:`\
badge ${o}`,children:[o!=="none"&&s(P,{name:o}),r]})}function eo(){let{place:t,t:e}=v(),[n,o]=C(""),r=he({...t,t:e}),i=async()=>{history.replaceState(null,"",r),
await navigator.clipboard?.writeText(location.href).then(()=>o(r),()=>{})},a=n===r;return s(E,{icon:a?"check":"link",label:a?"Copied":"Copy a link to this momen\
t",onClick:i})}function to(){let{dataset:t}=document.documentElement,e=t.theme?t.theme==="dark":matchMedia("(prefers-color-scheme: dark)").matches;t.theme=e?"li\
ght":"dark",dispatchEvent(new Event("themechange"))}function _t(t,e,n){let{story:o,passes:r}=v();return O(()=>e().filter(i=>t?i.object===t:r(i.object,n(i))),[t,r,o.edition])}function je({object:t}){let{story:e}=v(),
o=_t(t,()=>[...t?.changes??e.changes.filter(i=>i.op!=="found"&&!i.object.routine),...e.refusals].sort((i,a)=>i.t-a.t),r=>`${r.writer} ${r.summary??r.message}`);
return s(ae,{entries:o,name:"Changes",empty:"No changes.",class:"changes",children:r=>s(M,{children:[s("span",{class:"who clip",title:r.user,children:r.writer||
(r.op==="found"?"before the recording":"unknown writer")}),!t&&s("span",{class:"about clip",children:r.object&&s(I,{object:r.object})}),r.op?s("span",{class:"wh\
at",children:[r.op!=="changed"&&s("b",{children:[r.op==="found"?"already there":r.op," "]}),r.summary]}):s("span",{class:"what",children:[s("b",{class:r.usual?"\
faint":"bad",children:[!r.usual&&s(P,{name:"bad"}),"refused with ",r.code,": ",r.what]}),s("span",{class:"faint reason",title:r.message,children:r.message})]})]})})}
function He({object:t}){let{story:e}=v(),n=_t(t,()=>(t??e).events,o=>`${o.reason} ${o.text}`);return s(ae,{entries:n,name:"Events",empty:"No events.",class:"eve\
nts",children:o=>s(M,{children:[s("span",{class:o.warning?"who clip bad":"who clip",title:`${o.reason}, from ${o.source}`,children:[o.warning&&s(P,{name:"bad",label:"\
Warning"}),o.reason]}),!t&&s("span",{class:"about clip",children:o.object&&s(I,{object:o.object,tab:"events"})}),s("span",{class:"what",children:[o.text,o.count>
1&&s("span",{class:"faint",children:[" \xD7",o.count]})]})]})})}function Fe({object:t}){let{story:e}=v(),n=_t(t,()=>(t??e).logs,o=>`${o.source} ${o.text}`);return s(
ae,{entries:n,name:"Logs",empty:"No log lines were recorded.",class:"logs",children:o=>s(M,{children:[s("span",{class:"who clip",title:o.source,children:!t&&o.object?
s(I,{object:o.object,tab:"logs",isBare:!0}):o.source}),s("span",{class:"what",children:o.text})]})})}var no=["custom","Deployment","StatefulSet","DaemonSet","CronJob","Job","ReplicaSet","ReplicationController"],oo=["EndpointSlice","Endpoints","ControllerRevisio\
n"],rn=6;function an(){let{moment:t,passes:e}=v(),n=a=>!t.owner(a),o=(a,c=0)=>e(a)||c<rn&&t.owned(a).some(l=>o(l,c+1)),r=no.flatMap(a=>t.all(a)).filter(a=>n(a)&&
o(a)),i=t.all("Pod").filter(a=>n(a)&&e(a));return s(L,{title:"Workloads",children:[!r.length&&!i.length&&s("p",{class:"empty",children:"No workloads at this mom\
ent."}),s(R,{items:r,limit:8,toneOf:a=>t.look(a).tone,children:a=>s("div",{class:"card",children:s(cn,{object:a,depth:0})},a.id)}),i.length>0&&s("div",{class:"c\
ard",children:[s("div",{class:"row kind",children:"Pods without an owner"}),s(re,{pods:i})]})]})}function cn({object:t,depth:e}){let{moment:n}=v(),o=e<rn?n.owned(
t):[],r=o.filter(a=>a.kind==="Pod"),i=o.filter(a=>a.kind!=="Pod"&&!oo.includes(a.kind));return s(M,{children:[s(ve,{object:t,showsNamespace:e===0}),o.length>0&&
s("div",{class:"owned",children:[s(R,{items:i,limit:8,toneOf:a=>n.look(a).tone,children:a=>s(cn,{object:a,depth:e+1},a.id)}),s(re,{pods:r,prefix:`${t.name}-`})]})]})}
function ve({object:t,showsNamespace:e,isBare:n}){let o=v().moment.look(t);return s("div",{class:"row",children:[s(I,{object:t,isBare:n}),s("span",{class:"faint\
 clip note",title:o.note,children:[e&&t.namespace,o.note].filter(Boolean).join(" \xB7 ")}),s(V,{look:o})]})}function re({pods:t,prefix:e,limit:n=8}){let{moment:o}=v();
if(!t.length)return null;let r=(i,a)=>t.length>n?a:i.id;return s("div",{class:"chips",children:s(R,{items:t,limit:n,toneOf:i=>o.look(i).tone,children:(i,a)=>s(Ne,
{object:i,prefix:e},r(i,a))})})}var ln={tone:"busy",word:"not ready"};function un(){let{moment:t,passes:e,place:n}=v(),o=i=>!i.system||n.namespace||n.search,r=[...t.all("Ingress"),...t.all("Se\
rvice")].filter(i=>e(i)&&o(i));return r.length?s(L,{title:"Services",children:s(R,{items:r,limit:6,children:i=>s("div",{class:"card",children:[s(ve,{object:i,showsNamespace:!0}),
s(ht,{object:i})]},i.id)})}):null}function ht({object:t}){let{moment:e}=v(),n=e.targets(t),{selector:o,external:r}=e.look(t);if(r)return null;let i=o?`No endpoi\
nts for ${o}`:"No endpoints";return s("div",{class:"chips targets",children:[s(P,{name:"arrow",label:"leads to"}),!n.length&&s(V,{look:{tone:"busy",word:i}}),s(
R,{items:n,limit:8,toneOf:({ready:a})=>a?"ok":"busy",children:({object:a,address:c,ready:l})=>a?s(Ne,{object:a,instead:l?null:ln},a.id):s("span",{class:l?"chip":
"chip busy",children:[c," ",!l&&s("span",{class:"word",children:t.kind==="Ingress"?"missing":ln.word})]},c)})]})}function Ue({name:t,tabs:e,chosen:n,onChoose:o}){let r=Yt(),i=e.find(c=>c.id===n)??e.find(c=>c.id!=="cause");return s(M,{children:[s("div",{role:"tablist","aria\
-label":t,onKeyDown:c=>{let l={ArrowLeft:-1,ArrowRight:1}[c.key];if(!l)return;c.preventDefault();let p=(e.indexOf(i)+l+e.length)%e.length;o(e[p].id),c.currentTarget.
children[p].focus()},children:e.map(c=>s("button",{id:`${r}-${c.id}`,role:"tab","aria-selected":c===i,"aria-controls":r,tabIndex:c===i?0:-1,onClick:()=>o(c.id),
children:[c.name,c.count>0&&s("span",{class:"faint",children:[" ",c.count]})]},c.id))}),s("div",{id:r,role:"tabpanel","aria-labelledby":`${r}-${i.id}`,children:i.
body},i.id)]})}var so=/^[A-Za-z_/][\w./@-]*(?:[ :=][\w./@=-]+)*$/,ro=/^(?:true|false|null|yes|no|on|off|y|n)$/i,io=/^\S.*\n(?:.*\n)*.+\n?$/,ao=["name","type"],co=["apiVersion",
"kind","metadata"],gt=t=>typeof t=="object"&&t!==null&&!Array.isArray(t),be=t=>typeof t=="object"&&t!==null&&Object.keys(t).length>0,fn=(t,e)=>t&&Object.hasOwn(
t,e)?t[e]:void 0;function vt(t,e,n){return pn(t,e,"",n).map(r=>({key:"",value:"",...r}))}function We(t){return typeof t=="string"?so.test(t)&&!ro.test(t)?t:JSON.
stringify(t):t===null||typeof t!="object"?String(t):Array.isArray(t)?"[]":"{}"}function lo(t,e){return t===void 0?"+":e===void 0?"-":" "}function pn(t,e,n,o,r){
let i=new Set([...Object.keys(e??{}),...Object.keys(t??{})]),a=(n?[r]:co).filter(c=>i.has(c));return[...new Set([...a,...i])].flatMap(c=>{let l=ze(`${We(c)}:`,fn(
t,c),fn(e,c),n,o);return o&&c!==r&&l.every(p=>p.mark===" ")?[]:l})}function uo(t=[],e=[],n,o){let r=l=>p=>new Set(p.map(f=>f?.[l]).filter(Boolean)).size===p.length,
i=ao.find(l=>[t,e].every(r(l))),[a,c]=[t,e].map(l=>new Map(l.map((p,f)=>[i?p[i]:f,p])));return[...new Set([...c.keys(),...a.keys()])].flatMap(l=>{let p=ze("-",a.
get(l),c.get(l),n,o,i);return o&&p.every(f=>f.mark===" ")?[]:p})}function ze(t,e,n,o,r,i){let a=lo(e,n),c=n===void 0?e:n,l=be(e)?be(n)&&gt(e)===gt(n):!be(n);if(a===
" "&&(!l||!be(c)&&We(e)!==We(n)))return[...ze(t,e,void 0,o),...ze(t,void 0,n,o)];if(typeof c=="string"&&io.test(c)){let f=c.replace(/\n$/,"").split(`
`);return[{mark:a,indent:o,key:t,value:c.endsWith(`
`)?"|":"|-"},...f.map(m=>({mark:a,indent:`${o}  `,value:m}))]}if(!be(c))return[{mark:a,indent:o,key:t,value:We(c)}];if(!gt(c))return[{mark:a,indent:o,key:t},...uo(
e,n,t==="-"?`${o}  `:o,r)];let p=pn(e,n,`${o}  `,r,i);return t!=="-"||!p.length?[{mark:a,indent:o,key:t},...p]:p.with(0,{...p[0],indent:`${o}- `})}var fo={found:"Already there",created:"Created",changed:"Changed",deleted:"Deleted"},po={"+":"ins","-":"del"," ":"span"};function bt({object:t,isBrief:e}){let{story:n,
t:o,go:r}=v(),[i,a]=C({});W(()=>{let m=!0;return n.versions(t).then(u=>m&&a({object:t,versions:u})),()=>m=!1},[t,t.changes.length]);let c=D(t.changes,o)-1,[l,p,
f]=[-1,0,1].map(m=>t.changes[c+m]),d=O(()=>{if(i.object!==t||!p)return[];let m=Math.min(c,i.versions.length-1),[u,_]=[m-1,m].map(h=>mo(i.versions[h],e));return u?
vt(u,_,e):vt(_,_,!1)},[i,t,c,e]);return p?s("div",{class:e?"version brief":"version",children:[s("div",{class:"byline",children:[s("p",{children:[fo[p.op]," at ",
s(J,{t:p.t}),p.writer&&s(M,{children:[" by ",s("b",{children:p.writer})]}),s("span",{class:"faint",children:[p.user&&!p.user.endsWith(p.writer)&&` as ${p.user}`,
" \xB7 revision ",p.revision]})]}),s(E,{icon:"previous",label:"Its previous change",disabled:!l,onClick:()=>r({t:l.t})}),s(E,{icon:"next",label:"Its next change",
disabled:!f,onClick:()=>r({t:f.t})})]}),s("div",{class:"scroll yaml",tabIndex:0,role:"group","aria-label":e?"Difference":"YAML",children:s(R,{items:d,limit:500,
children:({mark:m,indent:u,key:_,value:h})=>{let g=po[m];return s(g,{class:"code",style:{"--indent":u.length},children:[u,s("span",{class:"key",children:_}),_&&
h?` ${h}`:h]})}})})]}):null}function mo(t,e){if(!t||!e)return t??void 0;let{resourceVersion:n,generation:o,annotations:r,...i}=t.metadata,{"kubectl.kubernetes.i\
o/last-applied-configuration":a,...c}=r??{};return{...t,metadata:Object.keys(c).length?{...i,annotations:c}:i}}function mn({object:t}){let{story:e,moment:n,place:o,go:r}=v(),i=n.look(t),a=_o(t),c=()=>r({object:""});ce({Escape:c});let l=s(M,{children:[s(bt,{object:t,isBrief:!0}),
s(je,{object:t},t.id)]}),p=[{id:"history",name:"History",count:t.changes.length,body:l},{id:"yaml",name:"YAML",body:s(bt,{object:t})},{id:"events",name:"Events",
count:t.events.length,body:s(He,{object:t},t.id)}];return t.kind==="Pod"&&p.push({id:"logs",name:"Logs",count:t.logs.length,body:s(Fe,{object:t},t.id)}),s("asid\
e",{ref:a,class:"inspector","aria-label":"Object",tabIndex:-1,children:[s("div",{class:"title",children:[s("h2",{"aria-live":"polite",children:[s("span",{class:"\
kind",children:t.kind})," ",t.name]}),s(E,{icon:"close",label:"Close the object",onClick:c})]}),s("div",{class:"facts",children:[i?s(ho,{object:t,look:i}):s(go,
{object:t}),i&&e.about.live&&s("div",{class:"chips",children:s(Be,{about:t.kind,object:t},t.id)})]}),s(Ue,{name:"About the object",tabs:p,chosen:o.tab,onChoose:f=>r(
{tab:f})})]})}function _o(t){let e=$(),n=$();return N(()=>{let o=document.activeElement;o.tagName==="BUTTON"&&(e.current.contains(o)||(n.current=o),e.current.focus())},
[t]),N(()=>()=>queueMicrotask(()=>n.current?.focus()),[]),e}function ho({object:t,look:e}){let{story:n,moment:o}=v(),[r,i]=[n.objects[e.owner],n.objects[e.node]],
a=dt().items.find(c=>[c.object,c.culprit].includes(t.id));return s(M,{children:[s("p",{class:"line",children:[s(V,{look:e}),t.namespace&&s("span",{class:"faint",
children:["in ",t.namespace]}),i&&s("span",{children:[s("span",{class:"faint",children:"on"})," ",s(I,{object:i,isBare:!0})]}),r&&s("span",{children:[s("span",{
class:"faint",children:"owned by"})," ",s(I,{object:r})]})]}),a&&s("p",{class:"why",children:[a.text,a.evidence].filter(Boolean).join(`
`)}),["Service","Ingress"].includes(t.kind)&&s(ht,{object:t}),t.kind==="Node"&&s(re,{pods:o.podsOn(t)})]})}function go({object:t}){let{t:e}=v(),n=se(t.changes,e),
o=t.changes.find(r=>r.t>e);return s("p",{class:"line",children:[s(V,{look:{tone:"idle",word:n?"Deleted":"Does not exist"}}),o&&s("span",{children:[s("span",{class:"\
faint",children:"created at"})," ",s(J,{t:o.t})]})]})}function dn(){let{story:t,moment:e,passes:n}=v(),o=O(()=>{let i=t.changes.filter(a=>a.op!=="found"&&!a.object.routine);return new Set(i.map(a=>a.object.kind))},
[t.edition]),r=O(()=>{let i=e.objects.filter(l=>n(l,K(e.look(l)))),a=[...Map.groupBy(i,l=>l.kind)],c=([l,p])=>2*o.has(l)+p.some(f=>f.custom||f.namespace);return a.
sort((l,p)=>c(p)-c(l)||l[0].localeCompare(p[0]))},[e,n]);return s("div",{class:"scroll objects",children:[!r.length&&s("p",{class:"empty padded",children:"No ob\
ject matches at this moment."}),r.map(([i,a])=>s(L,{title:i,aside:z(a.length),children:s(R,{items:a,limit:o.has(i)?12:3,toneOf:c=>e.look(c).tone,children:c=>s(ve,
{object:c,showsNamespace:!0,isBare:!0},c.id)})},i))]})}var Ke=[],Ve=class{#e;#n=new Map;#t=new Map;#o=new Map;constructor(e,n){this.story=e,this.#e=e.looksAt(n),this.objects=e.sorted.filter(o=>this.#e[o.id]);for(let o of this.
objects){let r=this.#e[o.id];yt(this.#o,o.custom?"custom":o.kind,o),r.owner!==void 0&&yt(this.#n,r.owner,o),r.node!==void 0&&yt(this.#t,r.node,o)}}look(e){return this.#e[e.
id]}all(e){return this.#o.get(e)??Ke}owner(e){let n=this.story.objects[this.look(e)?.owner];return n&&this.look(n)?n:void 0}owned(e){return this.#n.get(e.id)??Ke}podsOn(e){
return this.#t.get(e.id)??Ke}targets(e){let n=new Map;for(let o of[e,...this.owned(e)])for(let[r,i]of this.look(o)?.targets??Ke){let a=typeof r=="number";n.set(
r,a?{object:this.story.objects[r],ready:i}:{address:r,ready:i})}return[...n.values()]}};function yt(t,e,n){let o=t.get(e);o?o.push(n):t.set(e,[n])}function _n({
namespace:t,search:e}){let n=e.toLowerCase().split(/\s+/).filter(Boolean);return(o,r="")=>{if(t&&o?.namespace&&o.namespace!==t)return!1;if(!n.length)return!0;let i=`${o?
`${o.kind}/${o.name} ${o.namespace}`:""} ${r}`.toLowerCase();return n.every(a=>i.includes(a))}}var Xe=class{constructor(e,n){this.image=new ImageData(e,n),this.width=e,this.data=new Uint32Array(this.image.data.buffer)}fill(e,n,o,r,i){for(let a=o;a<o+i;a++){
let c=a*this.width+n;for(let l=c;l<c+r;l++)this.data[l]=e}}outline(e,n,o,r,i){this.fill(e,n,o,r,1),this.fill(e,n,o+i-1,r,1),this.fill(e,n,o,1,i),this.fill(e,n+r-
1,o,1,i)}cross(e,n,o,r,i){for(let a=0;a<r-1;a++){let c=Math.round(a*(i-2)/(r-2));this.fill(e,n+a,o+c,2,2),this.fill(e,n+r-2-a,o+c,2,2)}}};function hn(t){let e=[
1,3,5].map(n=>parseInt(t.slice(n,n+2),16));return new Uint32Array(Uint8Array.of(...e,255).buffer)[0]}var vo=["sunken","mark","busy","bad","faint","accent"],qe=2,G=2,gn=11;function vn({tiles:t}){let{moment:e,go:n,chosen:o,passes:r}=v(),[i,a]=Te(),[c,l]=C(null),p=ko(),
f=bo(t,a,e.story);N(()=>yo(i.current,f,t,e,o,p),[e,r,a,f.height,o,p]);let d=_=>{let[h,g]=[_.offsetX-G,_.offsetY-G],k=Math.floor(h/f.stepX),b=k<f.columns&&t[Math.
floor(g/f.stepY)*f.columns+k];if(!b)return null;let[S,w]=[h%f.stepX,g%f.stepY].map(ee=>Math.floor((ee-qe)/f.cell));return S>=0&&S<f.side&&w>=0&&bn(b,f,e)[w*f.side+
S]||b.node},m=_=>{let h={ArrowLeft:-1,ArrowRight:1,ArrowUp:-f.columns,ArrowDown:f.columns}[_.key];if(!h)return;_.preventDefault();let g=t.findIndex(b=>b.node===
o),k=t[g<0?0:g+h];k&&n({object:k.node.key})},u=c&&e.look(c);return s("canvas",{ref:i,class:"map",width:f.width,height:f.height,style:{height:`${f.height}px`},tabIndex:0,
role:"application","aria-label":`Map of ${Y(t.length,"node")}. The arrow keys open one after the other.`,title:u?`${c.kind} ${c.name}, ${K(u)}`:"",onPointerMove:_=>l(
d(_)),onClick:_=>d(_)&&n({object:d(_).key}),onKeyDown:m})}function bo(t,e,n){let o=Math.max(4,n.about.most_pods),r=Math.min(Math.ceil(Math.sqrt(o)),gn),i=Math.min(
Math.ceil(o/r),gn),a=t.length*o>3e3?5:10,[c,l]=[r,i].map(f=>f*a-1+2*qe+G),p=Math.max(1,Math.floor((e-G)/c));return{side:r,rows:i,cell:a,stepX:c,stepY:l,columns:p,
width:e,height:Math.ceil(t.length/p)*l+G}}function bn({pods:t},{side:e,rows:n},o){return t.length<=e*n?t:pt(t,r=>o.look(r).tone).slice(0,e*n)}function yo(t,e,n,o,r,i){
if(!e.width)return;let a=new Xe(e.width,e.height),[c,l,p]=[e.stepX-G,e.stepY-G,e.cell-1],f=[];n.forEach((d,m)=>{let u=G+m%e.columns*e.stepX,_=G+Math.floor(m/e.columns)*
e.stepY;a.fill(i.sunken,u,_,c,l),bn(d,e,o).forEach((g,k)=>{let b=u+qe+k%e.side*e.cell,S=_+qe+Math.floor(k/e.side)*e.cell,{tone:w}=o.look(g);w==="ok"?a.fill(i.mark,
b,S,p,p):w==="busy"?a.outline(i.busy,b,S,p,p):w==="idle"?a.fill(i.faint,b,S+(p>>1),p,1):f.push(()=>a.cross(i.bad,b-2,S-2,p+4,p+4)),g===r&&f.push(()=>a.outline(i.
accent,b-2,S-2,p+4,p+4))});let{tone:h}=o.look(d.node);if(h!=="ok"&&a.outline(i[h],u,_,c,l),h==="bad"&&a.cross(i.bad,u,_,c,l),d.node===r)for(let g of[1,2])a.outline(
i.accent,u-g,_-g,c+2*g,l+2*g)});for(let d of f)d();t.getContext("2d").putImageData(a.image,0,0)}function ko(){let[t,e]=C();N(()=>(addEventListener("themechange",
e),()=>removeEventListener("themechange",e)),[]);let n=Le("(prefers-color-scheme: dark)");return O(()=>{let o=getComputedStyle(document.documentElement);return Object.
fromEntries(vo.map(r=>[r,hn(o.getPropertyValue(`--${r}`))]))},[t,n])}var wo=12,xo={tone:"bad",word:"Powered off"};function kn(){let{moment:t,passes:e,place:n}=v(),o=n.search||n.namespace,r=l=>o?l.filter(p=>e(p)):l,i=t.all("Node").
map(l=>({node:l,pods:n.search&&e(l)?t.podsOn(l):r(t.podsOn(l))})).filter(({node:l,pods:p})=>p.length||e(l)),a=r(t.all("Pod").filter(l=>t.look(l).node===void 0)),
c=i.reduce((l,p)=>l+p.pods.length,0);return s(L,{title:"Nodes",aside:`${Y(c,"pod")} on ${Y(i.length,"node")}`,children:[i.length>wo?s(M,{children:[s(Mo,{tiles:i}),
s(vn,{tiles:i})]}):s("div",{class:"nodes",children:i.map(l=>s(So,{...l},l.node.id))}),a.length>0&&s("div",{class:"card unplaced",children:[s("div",{class:"row k\
ind",children:"Not on a node yet"}),s(re,{pods:a})]})]})}function So({node:t,pods:e}){let{story:n,moment:o,t:r}=v(),i=o.look(t),a=n.spans.processes.findLast(p=>p.
name===t.name&&p.t<=r),c=a&&!q(a,r),l=!c&&se(n.usage,r)?.nodes[t.name];return s("div",{class:`card node ${c?"bad":i.tone}`,role:"group","aria-label":`Node ${t.name}`,
children:[s("div",{class:"row",children:[s(I,{object:t,isBare:!0}),s("span",{class:"note"}),s(V,{look:i})]}),c&&s(V,{look:xo}),l&&s("div",{class:"usage",children:[
s(yn,{name:"CPU",text:l.cpu.toFixed(2),share:l.cpu/i.cpu}),s(yn,{name:"Memory",text:nn(l.memory),share:l.memory/i.memory})]}),s(re,{pods:e}),!e.length&&s("p",{class:"\
empty",children:"No pods"})]})}function yn({name:t,text:e,share:n}){return s("span",{class:"meter",style:{"--share":Math.min(n||0,1)},children:[t," ",e]})}function Mo({
tiles:t}){let{moment:e}=v(),[n,o]=[new Map,new Map],r=(a,c)=>{a.has(c.word)?a.get(c.word).total++:a.set(c.word,{tone:c.tone,total:1})};for(let a of t){r(n,e.look(
a.node));for(let c of a.pods)r(o,e.look(c))}let i=(a,c)=>[...a].sort().map(([l,{tone:p,total:f}])=>s("span",{class:`swatch ${c} ${p}`,children:[z(f)," ",c,f===1?
"":"s"," ",l]}));return s("p",{class:"tally",children:[i(n,"node"),i(o,"pod")]})}function wn(){let{story:t,t:e}=v(),n=[...t.spans.faults,...t.spans.gaps].filter(o=>q(o,e));return s("div",{class:"scroll overview",children:[n.map(o=>s("p",{class:"\
notice",children:[s(P,{name:"fault"}),o.text," ",s("span",{class:"faint",children:["since ",B(o.t)]})]})),s("div",{class:"columns",children:[s("div",{children:[
s(an,{}),s(un,{})]}),s("div",{children:[s(kn,{}),s(Co,{})]})]})]})}function Co(){let{story:t,t:e}=v(),n=t.spans.processes.filter(i=>i.t<=e&&!i.node&&!i.name.includes(
"/")),o=[...new Map(n.map(i=>[i.name,i])).values()];if(!o.length)return null;let r=i=>q(i,e)?"ok":"bad";return s(L,{title:"Processes",children:s("div",{class:"c\
hips",children:s(R,{items:o,limit:24,toneOf:r,children:i=>s("span",{class:`chip ${r(i)}`,children:[s(P,{name:r(i),label:q(i,e)?"running":void 0}),i.name,!q(i,e)&&
s("span",{class:"word",children:i.text})]},i.name)})})})}var Po=[.01,.02,.05,.1,.2,.5,1,2,5,10,15,30,60,120,300,600,1800,3600,21600,86400],xn=70,Ge=14,kt=4;function Sn(t,e,n){let{steps:o,faults:r,gaps:i}=t.spans,a=new Set(
o.map(u=>u.parent)),c=o.filter(u=>!a.has(u.id)),l=t.events.filter(u=>u.warning),p=t.refusals.filter(u=>!u.usual),f=t.changes.filter(u=>u.op!=="found"&&!u.object.
routine),d=u=>[u.object?.name,u.text??u.message].filter(Boolean).join(": ");return[["axis","",!0,()=>$o(n)],["steps","Test",o.length,()=>Ye(c,n,t.end)],["faults",
"Faults",r.length,()=>Ye(r,n,t.end,"fault")],["gaps","Not recorded",i.length,()=>Ye(i,n,t.end)],["restarts","Restarts",t.restarts.length,()=>Je(t.restarts,n,"re\
start",d)],["refusals","Refused",p.length,()=>Je(p,n,"bad",d)],["events","Events",!0,()=>[Je(t.events,n,"none",d),Je(l,n,"bad",d)]],["changes","Changes",!0,()=>Oo(
f,n)],["chosen",e?.kind,!0,()=>e&&[Ye(Eo(e),n,t.end),Ao(e,n)]]].filter(([,,u])=>u).map(([u,_,,h])=>({id:u,name:_,body:s("div",{class:`lane ${u}-lane`,children:n.
width>0&&h()},u)}))}var le=(t,{from:e,span:n,width:o})=>(t-e)/n*o;function $o(t){let{from:e,span:n,width:o}=t,r=Po.find(c=>c/n*o>=xn)??n,i=Math.max(0,-Math.floor(
Math.log10(r))),a=[];for(let c=Math.ceil(e/r);le(c*r,t)<o-xn/2;c++)a.push(s("span",{class:"tick",style:{left:`${le(c*r,t)}px`},children:B(c*r,i)}));return a}function Ye(t,e,n,o){
let r=-1/0;return t.map(i=>{let a=Math.max(le(i.t,e),0),c=Math.min(le(i.until??n,e),e.width);if(c<0||a>e.width||c<r+1&&i.tone!=="bad"&&!o)return null;r=c;let l=Math.
max(c-a-1,o?Ge+4:2);return s("span",{class:`bar ${i.tone}`,title:i.text,style:{left:`${a}px`,width:`${l}px`},children:[l>Ge&&s(P,{name:o??i.tone}),l>3*Ge&&s("sp\
an",{class:"clip",children:i.text})]})})}function wt(t,{from:e,span:n,width:o},r){let i=[],a=D(t,e-1e-9);for(let c=0;c<o;c+=r){let l=D(t,e+(c+r)/o*n);l>a&&i.push(
{x:c,first:t[a],total:l-a}),a=l}return i}function Je(t,e,n,o){return wt(t,e,n==="none"?kt:Ge).map(({first:r,total:i})=>s("span",{class:"mark","data-t":r.t,title:i>
1?`${o(r)}
and ${i-1} more`:o(r),style:{left:`${le(r.t,e)}px`},children:s(P,{name:n})}))}function Oo(t,e){let n=wt(t,e,kt),o=Math.max(4,...n.map(r=>r.total));return n.map(
({x:r,total:i})=>s("span",{class:"column",title:Y(i,"change"),style:{left:`${r}px`,"--share":Math.sqrt(i/o)}}))}function Ao(t,e){return wt(t.changes,e,kt).map(({
first:n})=>s("span",{class:"notch",style:{left:`${le(n.t,e)}px`}}))}function Eo(t){let e=[];for(let{t:n,look:o}of t.changes){let r=e.at(-1),i=o&&(K(o)||t.name);
r?.until===null&&r.text===i||(r?.until===null&&(r.until=n),o&&e.push({t:n,until:null,text:i,tone:o.tone}))}return e}var No=[.25,1,4,16],Mn=.05,ue=2;function Cn(){let{story:t,t:e,go:n,chosen:o,place:r}=v(),[i,a]=Te(),{from:c,span:l,isZoomed:p,zoom:f,pan:d}=Lo(Math.max(t.end,Mn),
e),m=To(),u=y=>{m.stop(),n({t:y>=t.end?null:Math.max(0,y)})},_=y=>u(Math.round(y*1e4)/1e4),h=y=>{let j=o?.changes??t.changes.filter(U=>!U.object.routine),F=y>0?
j[D(j,e)]:j.findLast(U=>U.t<e);F&&u(F.t)};ce({" ":m.toggle,ArrowLeft:y=>_(e-l/(y.shiftKey?10:100)),ArrowRight:y=>_(e+l/(y.shiftKey?10:100)),",":()=>h(-1),".":()=>h(
1),"+":()=>f(ue),"=":()=>f(ue),"-":()=>f(1/ue),0:()=>f(0),f:()=>t.failure&&u(t.failure.t)});let g=y=>c+(y.clientX-i.current.getBoundingClientRect().left)/a*l,k=y=>{
i.current.setPointerCapture(y.pointerId);let j=y.target.closest("[data-t]");j?u(Number(j.dataset.t)):_(g(y))},b=y=>i.current.hasPointerCapture(y.pointerId)&&_(g(
y)),S=y=>{y.preventDefault(),Math.abs(y.deltaX)>Math.abs(y.deltaY)?d(y.deltaX/a*l):f(ue**(-y.deltaY/200),g(y))},w=y=>{let j={Home:0,End:t.end}[y.key];j!==void 0&&
u(j)},Q=O(()=>Sn(t,o,{from:c,span:l,width:a}),[t.edition,o,c,l,a]),ee=y=>({transform:`translateX(${(y-c)/l*a}px)`}),fe=t.about.live&&r.t===null;return s("footer",
{"aria-label":"Timeline",children:[s("div",{class:"controls",children:[s(E,{icon:"previous",label:"Previous change",onClick:()=>h(-1)}),s(E,{icon:m.isOn?"pause":
"play",label:m.isOn?"Pause":"Play",onClick:m.toggle}),s(E,{icon:"next",label:"Next change",onClick:()=>h(1)}),s("select",{"aria-label":"Speed",value:m.speed,onChange:y=>m.
setSpeed(Number(y.target.value)),children:No.map(y=>s("option",{value:y,children:[y,"\xD7"]}))}),s("span",{class:"now",children:[s("b",{children:B(e)}),s("span",
{class:"faint",children:[" ","of ",B(t.end)," \xB7 ",new Date((t.about.began+e)*1e3).toISOString().slice(11,19)," UTC"]})]}),t.failure&&s("button",{class:"butto\
n","aria-label":"Go to the failure",onClick:()=>u(t.failure.t),children:[s(P,{name:"bad"})," ",s("span",{class:"wide",children:"Failure"})]}),t.about.live&&s("b\
utton",{class:"button","aria-pressed":fe,onClick:()=>u(t.end),children:fe?"Live":"To now"}),s(E,{icon:"minus",label:"Zoom out",disabled:!p,onClick:()=>f(1/ue)}),
s(E,{icon:"plus",label:"Zoom in",onClick:()=>f(ue)}),s(E,{icon:"fit",label:"Show the whole run",disabled:!p,onClick:()=>f(0)})]}),s("div",{class:"lanes",children:[
s("div",{class:"names","aria-hidden":"true",children:Q.map(y=>s("div",{class:"clip",title:y.name,children:y.name},y.id))}),s("div",{ref:i,class:"track",tabIndex:0,
role:"slider","aria-label":"Time","aria-valuemin":0,"aria-valuemax":t.end,"aria-valuenow":e,"aria-valuetext":B(e),onPointerDown:k,onPointerMove:b,onWheel:S,onKeyDown:w,
children:[Q.map(y=>y.body),t.failure&&s("div",{class:"failed",style:ee(t.failure.t)}),s("div",{class:"cursor",style:ee(e)})]})]})]})}function Lo(t,e){let[n,o]=C(
null),{from:r,span:i}=n??{from:0,span:t},a=(c,l)=>o(l>=t?null:{from:Math.max(0,Math.min(c,t-l)),span:l});return W(()=>{(e<r||e>r+i)&&a(e-i/2,i)},[e]),{from:r,span:i,
isZoomed:n!==null,pan:c=>a(r+c,i),zoom(c,l=e){let p=Math.max(i/c,Mn);a(l-(l-r)/i*p,p)}}}function To(){let{story:t,t:e,go:n}=v(),[o,r]=C(!1),[i,a]=C(1),c=$();return c.
current={t:e,isOn:o},W(()=>{if(!o)return;let p=performance.now(),f=requestAnimationFrame(function d(){if(!c.current.isOn)return;let m=performance.now(),u=Math.round(
c.current.t*1e3+(m-p)*i)/1e3;p=m,n({t:u<t.end?u:null}),u<t.end?f=requestAnimationFrame(d):r(!1)});return()=>cancelAnimationFrame(f)},[o,i]),{isOn:o,speed:i,setSpeed:a,
toggle:()=>{let p=e>=t.end||e===t.failure?.t;!o&&p&&n({t:0}),r(!o)},stop:()=>r(!1)}}function Pn({story:t,server:e}){let[n,o]=Qt(t),[,r]=C();W(()=>{e&&(e.onNews=()=>r({}))},[e]);let i=Le("(width < 900px)"),a=Math.max(0,Math.min(n.t??t.end,t.end)),
c=O(()=>new Ve(t,a),[D(t.changes,a),t.objects.length]),l=O(()=>_n(n),[n.namespace,n.search]),p=t.byKey.get(n.object),f=[...i?[{id:"cause",name:t.failure?"Cause":
"Waiting",body:s(mt,{})}]:[],{id:"overview",name:"Overview",body:s(wn,{})},{id:"objects",name:"Objects",body:s(dn,{})},{id:"changes",name:"Changes",body:s(je,{})},
{id:"events",name:"Events",body:s(He,{})},{id:"logs",name:"Logs",body:s(Fe,{})}];return s(lt.Provider,{value:{story:t,server:e,moment:c,t:a,place:n,go:o,passes:l,
chosen:p},children:[s(sn,{}),s("div",{class:p?"panes inspecting":"panes",children:[!i&&s("aside",{class:"side","aria-label":"What happened",children:s(mt,{})}),
s("main",{children:s(Ue,{name:"Views",tabs:f,chosen:n.view,onChoose:d=>o({view:d})})}),p&&s(mn,{object:p})]}),s(Cn,{})]})}var $n="argosy-token",Ze=class{trouble="";onNews=()=>{};#e;#n;#t=0;constructor(e){this.#e=e;let n=new URLSearchParams(location.hash.slice(1)).get("token");n&&(localStorage.
setItem($n,n),history.replaceState(null,"",location.pathname)),this.#n=localStorage.getItem($n),addEventListener("hashchange",()=>location.hash.startsWith("#tok\
en=")&&location.reload())}async connect(){await this.#s(),this.#e.about.live&&this.#o()}act(e,n,o){return this.#r(o?"run":"command",{method:"POST",body:JSON.stringify(
{action:e,values:n})})}async#o(){for(;!this.trouble;){try{await this.#s()}catch(e){this.trouble=e.message}this.onNews()}}async#s(){let{parts:e,next:n,anew:o,actions:r,
trouble:i}=await this.#r(`story?from=${this.#t}`);if(o)throw location.reload(),new Error("The oldest part of the run made room for more. Loading again\u2026");for(let a of e)
this.#e.add(a);this.#t=n,this.actions=r,this.trouble=i}async#r(e,n){let o={Authorization:`Bearer ${this.#n}`,"Content-Type":"application/json"},r=await fetch(e,
{...n,headers:o}).catch(()=>{throw new Error("argosy ui has ended. Start it again and open the address that it prints.")});if(!r.ok)throw new Error(await r.text());
return r.json()}};async function Io(t){let e=new Ae,n=document.getElementById("story"),o=n?null:new Ze(e);try{n?e.add(await Oe(n.textContent)):await o.connect()}catch(r){t.firstElementChild.
textContent=r.message;return}document.title=`${e.about.title} \xB7 Argosy`,t.replaceChildren(),Rt(s(Pn,{story:e,server:o}),t)}Io(document.getElementById("page"));})();
